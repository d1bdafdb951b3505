package proxy

import (
	"net/netip"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// exchange is one request and its response. It has all state of the request, and each request starts with a new value. Its downstream is
// the side of the client, and the upstream of its round trip the side of the real server; both only see protocol-neutral messages.
type exchange struct {
	client  *client
	down    downstream
	version version

	// request is only valid while the steps run: it refers to the read buffer, or to the copy of a suspension.
	request    *message.Request
	step       uint8       // index of the current step
	suspension *suspension // non-nil while a step waits
	result     any         // what the current step has waited for; nil on its first run

	// The configuration is that at the arrival of the request, even after a reload.
	site          *site
	listener      *distconf.Listener
	listenerIndex int
	route         *distconf.Route // nil before the route step

	address netip.Addr // of the client, as trusted proxies report it
	trusted bool       // the connection comes from a trusted proxy
	https   bool       // the client uses HTTPS, as trusted proxies report it
	hides   bool       // the client has sent identity fields
	toHead  bool       // the method is HEAD
	grpc    bool
	upgrade bool // the client asks for another protocol

	id       []byte // see requestID; nil until it is needed
	idSpace  [32]byte
	user     string     // authenticated user
	key      netip.Addr // the bucket of its keyed limit; invalid if it has no key
	logins   *limiter   // counts wrong credentials; nil unless the request has a keyed limit
	bodyWait *bodyWait  // non-nil while the body is being collected
	maxBody  int64      // 0: no limit
	stripped bool       // the rewrite step has removed the route's prefix

	credentials netip.Addr // see hashCredentials; invalid unless it has logins

	trip   roundTrip // to the route's pool. Before the action step, it only collects the body
	mirror *mirror   // may be nil

	host      []byte // that the client has requested; see rememberOrigin
	hostSpace [48]byte
	original  []byte // packed request, if the route has changed its prefix

	changes     headerChanges // for the response
	compression compression
	encoding    *encoding // nil: the response is not compressed

	record     record
	informed   bool // an interim response was sent
	responding bool // the header of the final response was sent
	delivered  bool // the whole response was sent
	done       bool
}

// version is the HTTP version of a client.
type version uint8

const (
	versionHTTP10 version = iota
	versionHTTP11
	versionHTTP2
)

func (v version) String() string { return [...]string{"HTTP/1.0", "HTTP/1.1", "HTTP/2.0"}[v] }

// downstream is the side of an exchange that faces the client. It passes the request to [exchange.start] and [exchange.requestBody], and
// calls [exchange.cancel] if the client leaves.
type downstream interface {
	sendHeader(*message.Response)
	sendBody(message.Part)
	// room returns how many bytes of the body the client can take now. After 0, the downstream calls [exchange.responseDrained].
	room() int
	// backlog reports whether data waits for the client to read, and when the client last took any.
	backlog() progress
	// resume continues to read the request body, if [exchange.acceptsBody] allows it.
	resume()
	// end is the last call.
	end(conclusion)
}

// verdict is the result of a step.
type verdict uint8

const (
	proceed verdict = iota // with the next step
	stop                   // the step has responded, has started the round trip, or waits: see [exchange.wait]
)

// run performs the steps of the request, from the current one on. A step that has waited runs again, and finds its result.
func (x *exchange) run() {
	steps := [...]func(*exchange) verdict{
		(*exchange).checkHeaderLimit,
		(*exchange).answerChallenge,
		(*exchange).findRoute,
		(*exchange).checkLimits,
		(*exchange).checkPassword,
		(*exchange).askAuthService,
		(*exchange).checkKeyedRate,
		(*exchange).bufferBody,
		(*exchange).rewrite,
		(*exchange).act,
	}
	for steps[x.step](x) == proceed {
		x.step++
		x.result = nil
	}
	x.request, x.result = nil, nil
}

// start processes the header of a request.
func (x *exchange) start(r *message.Request) {
	x.attach()
	x.request = r
	x.toHead, x.upgrade = string(r.Method) == "HEAD", r.Upgrade
	x.grpc = isGRPC(r.Get("Content-Type"))
	x.identifyClient()
	x.describe(&x.client.w.query, r)
	if x.listener.RequestID {
		x.requestID()
	}
	x.startRecord()
	x.run()
}

// attach binds the exchange to the current configuration of its listener.
func (x *exchange) attach() {
	ln := x.client.listener
	x.site, x.listener, x.listenerIndex = ln.site, ln.config(), ln.index
}

// conclusion is how an exchange ends.
type conclusion struct {
	kind conclusionKind
	code message.ResetCode // for the peers, unless kind is completed

	refused bool // the distributor is the reason, and counts it as why
	why     stats.Reason
}

type conclusionKind uint8

const (
	completed conclusionKind = iota // the response is complete
	broken                          // the response is incomplete, and the client must see that
	stalled                         // the client does not read: discard what waits for it
	cancelled                       // the client has left
	switched                        // a tunnel has taken over the connection
)

// finish ends the exchange: it releases everything that the request holds, logs and counts it, and notifies the downstream. Later calls
// have no effect.
func (x *exchange) finish(c conclusion) {
	if x.done {
		return
	}
	x.done = true
	w := x.client.w
	if c.kind == completed {
		c.code = message.Cancel // for a server that is still sending or receiving
	}
	x.stopWaiting()
	x.trip.close(w, c.code)
	if x.mirror != nil {
		x.mirror.release()
	}
	x.stopEncoding()
	w.Free(x.original)
	if c.refused {
		w.refused(&x.record, c.why)
	} else {
		w.answered(&x.record)
	}
	x.down.end(c)
}

// cancel ends the exchange of a client that has left, or has reset its stream with this code.
func (x *exchange) cancel(code message.ResetCode) {
	x.clientLeft()
	x.finish(conclusion{kind: cancelled, code: code})
}

// clientLeft notifies the round trip that the client is waiting for.
func (x *exchange) clientLeft() {
	if s := x.suspension; s != nil && s.trip != nil {
		s.trip.clientLeft()
	}
	x.trip.clientLeft()
}

// buffered returns the number of bytes that the exchange holds outside of its downstream.
func (x *exchange) buffered() int {
	n := x.trip.buffered()
	if x.encoding != nil {
		n += x.encoding.input.size()
	}
	if x.suspension != nil {
		n += cap(x.suspension.request)
	}
	return n
}
