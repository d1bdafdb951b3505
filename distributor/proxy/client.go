package proxy

import (
	"bytes"
	"net/netip"
	"strings"
	"time"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/stats"
)

// phase is the state of a client connection.
type phase uint8

const (
	idle          phase = iota // between requests
	readingHeader              // a part of a request header has been received
	sending                    // the request body is being sent to the server
	waiting                    // the request is complete, the response is not
	checking                   // the request is held until a policy allows it: see admission
)

// client is a connection from a client. It processes one request at a time; pipelined requests wait in input.
type client struct {
	loop.Conn
	w        *worker
	listener *listener
	from     netip.AddrPort
	secure   *hello // nil without TLS
	input    input
	body     body // of the request

	key      uint64    // hash key for the pool, see [route.Request.Key]
	keep     int       // index of the server that the session cookie names, or -1
	server   *upstream // connection that serves the current request
	lastSent uint32    // bytes that the client had received when the timeout was set
	record   record    // of the current request
	ticket   *ticket   // while the request waits for a server
	failed   []int     // servers that have failed the request

	changes     headerChanges // for the response
	compression compression   // for the response

	admission  *admission // of the current request; nil without a policy
	subrequest subrequest // set if the distributor itself is the client; nil for real clients
	mirror     *mirror    // copy of the current request; may be nil

	http2 *clientStream // of the request; nil over HTTP/1.1

	phase       phase
	minor       uint8 // HTTP/1 minor version of the client
	toHead      bool  // the request is HEAD
	safe        bool  // the request may be repeated (RFC 9110, section 9.2.1)
	upgrade     bool  // the request asks for a protocol upgrade
	last        bool  // the connection is closed after the response
	final       bool  // the client has announced that it sends no further requests
	halfClosed  bool  // the client has closed its side of the connection
	longLived   bool  // long-lived messages with idle periods: see isStream
	grpc        bool  // the request is a gRPC call
	overLimit   bool  // the client has too many connections
	processing  bool
	bound       *upstream // idle connection that a server has tied to this client
	negotiates  bool      // the client has used NTLM or Negotiate
	served      bool      // the connection has had a request
	proxied     bool      // a PROXY protocol header must come first
	handshaking bool      // during the TLS handshake
	stream      bool      // the client is a stream of an HTTP/2 connection
}

// accept starts to serve a client without TLS.
func (w *worker) accept(ln *listener, fd int, from netip.AddrPort) {
	if c := w.adopt(ln, fd, from); c != nil {
		c.proxied = within(ln.config().ProxyFrom, from.Addr())
		w.accepted(ln)
		if !c.proxied {
			c.limitConnections()
		}
	}
}

// adopt returns the client for a new connection, or nil on error.
func (w *worker) adopt(ln *listener, fd int, from netip.AddrPort) *client {
	c := &client{w: w, listener: ln, from: from}
	if err := w.Adopt(&c.Conn, fd, c); err != nil {
		w.log.Warn("failed to accept a connection", "client", from, "error", err)
		return nil
	}
	c.GiveUp(c.timeouts().Client)
	c.Expire(c.timeouts().Request)
	return c
}

// idleTimeout returns how long the client may send nothing while its request is incomplete.
func (c *client) idleTimeout() time.Duration {
	if c.longLived {
		return c.timeouts().Tunnel
	}
	return c.timeouts().Client
}

// isStream reports whether messages of this content type may have long idle periods: gRPC and server-sent events.
func isStream(contentType []byte) bool {
	return bytes.HasPrefix(contentType, []byte("application/grpc")) || bytes.HasPrefix(contentType, []byte("text/event-stream"))
}

func (c *client) timeouts() *config.Timeouts { return &c.w.site.file.Timeouts }

// Data implements [loop.Handler].
func (c *client) Data(b []byte) {
	c.processing = true
	c.input.feed(c.w.Loop, b, c)
	c.requestProcessed()
}

// proceed processes buffered input after a request has ended.
func (c *client) proceed() {
	if c.processing {
		return // the caller further up the stack continues
	}
	if c.Closed() {
		c.input.forget(c.w.Loop)
		return
	}
	c.processing = true
	if len(c.input.held) > 0 {
		c.input.process(c.w.Loop, c)
	}
	c.requestProcessed()
}

func (c *client) requestProcessed() {
	c.processing = false
	switch {
	case c.Closed():
		c.input.forget(c.w.Loop)
	case c.halfClosed && c.hasNoRequest():
		c.input.forget(c.w.Loop)
		c.Close()
	case c.Passing():
	case c.ticket != nil:
		if c.phase == sending || len(c.input.held) > http1.MaxHead {
			c.Pause()
		}
	case c.phase == sending && c.server.Blocked(): // the server must read first
		c.Pause()
		c.Expire(0)
		if c.server.Connected() { // before that, the connect timeout applies
			c.server.Expire(c.server.idleTimeout())
		}
	case len(c.input.held) > http1.MaxHead:
		c.Pause()
	default:
		c.Resume()
	}
}

// hasNoRequest reports whether no request is in progress or buffered for later.
func (c *client) hasNoRequest() bool {
	return c.phase == readingHeader || c.phase == idle && (len(c.input.held) == 0 || !c.Blocked())
}

// work implements [consumer].
func (c *client) work(b []byte) []byte {
	if c.proxied {
		from, size, ok := readProxyHeader(b, c.from)
		if !ok {
			c.refuse(errProxyHeader)
			return nil
		} else if size == 0 {
			return b
		}
		c.from, c.proxied, b = from, false, b[size:]
		if c.limitConnections(); c.Closed() {
			return nil
		}
	}
	if !c.served && len(b) >= 3 && string(b[:3]) == http2.Preface[:3] && !c.stream {
		if len(b) < len(http2.Preface) && strings.HasPrefix(http2.Preface, string(b)) {
			return b
		}
		if bytes.HasPrefix(b, []byte(http2.Preface)) { // the client has prior knowledge of HTTP/2 (RFC 9113, section 3.3)
			return c.speakHTTP2().work(b)
		}
	}
	for len(b) > 0 && !c.Closed() {
		if c.ticket != nil {
			return b
		}
		switch c.phase {
		case idle, readingHeader:
			if c.Blocked() { // a client that does not read gets no further responses
				return b
			}
			n := c.head(b)
			if n == 0 {
				return b
			}
			b = b[n:]
		case sending:
			var over bool
			if b, over = c.content(b); !over {
				return b
			}
		case waiting, checking:
			return b
		}
	}
	return nil
}

// head parses the request header at the beginning of b and returns its length, or 0 if it is incomplete.
func (c *client) head(b []byte) int {
	if c.phase == idle {
		if string(b) == "\r\n" { // some clients send an empty line after a body (RFC 9112, section 2.2)
			return len(b)
		}
		c.phase = readingHeader
		c.Expire(c.timeouts().Request)
	}
	if c.input.seen > 0 {
		next, ended := http1.Ended(b, c.input.seen)
		if c.input.seen = next; !ended {
			if len(b) > typicalHead && c.w.Crowded() {
				c.refuse(errCrowded)
				return len(b)
			}
			return 0
		}
	}
	r := &c.w.request
	switch err := r.Parse(b).(type) {
	case nil:
		c.input.seen = 0
		if c.begin(r); c.phase == checking {
			return 0
		}
		return r.Size
	case *http1.Error:
		c.refuse(err)
		return len(b)
	default: // incomplete
		if len(b) > typicalHead && c.w.Crowded() {
			c.refuse(errCrowded)
			return len(b)
		}
		c.input.seen = len(b)
		return 0
	}
}

// typicalHead is the size that nearly all request headers stay below.
const typicalHead = 8 << 10

// begin starts to process a request.
func (c *client) begin(r *http1.Request) {
	w, began := c.w, c.resumed()
	c.minor, c.served = uint8(r.Minor), true
	c.toHead = string(r.Method) == "HEAD"
	c.safe = c.toHead || string(r.Method) == "GET" || string(r.Method) == "OPTIONS" || string(r.Method) == "TRACE"
	c.upgrade = r.Upgrade && r.Minor == 1 && r.Framing == http1.NoBody
	c.final = r.Close || r.Minor == 0 && !r.KeepAlive
	c.last = c.final || w.draining || c.stream
	c.body = bodyOf(&r.Head)
	c.body.counter = &c.record.received
	c.failed = c.failed[:0]
	t, _ := r.Field("Content-Type", 0)
	c.longLived = isStream(t)
	c.grpc = c.longLived && isGRPC(t)
	if c.phase = sending; r.Framing == http1.NoBody {
		c.phase = waiting
	}
	c.Expire(0)

	q := &w.query
	q.Listener, q.Client = c.listener.index, c.address(r)
	c.negotiates = c.negotiates || authenticatesConnection(r, "Authorization")
	q.ServerName, q.ALPN = nil, nil
	if c.secure != nil {
		q.ServerName, q.ALPN = c.secure.name, c.secure
	}
	q.Method, q.Target, q.Host, q.Fields = r.Method, r.Target, r.Host, r
	w.requestID = w.requestID[:0]
	w.view = requestView{r, c}
	q.Fields = &w.view
	if w.challenges != nil && c.answerChallenge(r) {
		return
	}
	if c.listener.config().RequestID {
		c.identify()
	}
	index, why := c.listener.site.routes.Match(q)
	w.startRecord(&c.record, c.listener, c.from, r, index, c.stream)
	if began > 0 {
		c.record.began = began
	}
	c.changes = headerChanges{}
	c.changes.set(0, c, c.listener.config().ResponseHeaders)
	if index < 0 {
		c.answer(why.Status(), stats.OfRoute(why), why.String())
		return
	}
	c.dispatch(c.listener.site, index, r)
}

// address returns the address of the client: the source address of the connection, or the one that a trusted proxy reports. If the trusted
// proxy reports something else than an address, the result is invalid and matches no condition. The proxy's own address could match routes
// for internal networks.
func (c *client) address(r *http1.Request) netip.Addr {
	trusted, a := c.listener.site.file.Listeners[c.listener.index].ForwardedFrom, c.from.Addr()
	if !within(trusted, a) {
		return a
	}
	// Each proxy appends the address from which it received the request. The last one that is not a trusted proxy is the client.
	for i := len(r.Fields) - 1; i >= 0; i-- {
		f := &r.Fields[i]
		if !bytes.EqualFold(f.Name, forwardedFor) {
			continue
		}
		for list := f.Value; len(list) > 0; {
			comma := bytes.LastIndexByte(list, ',')
			if a = forwardedAddress(string(bytes.Trim(list[comma+1:], " \t"))); !a.IsValid() || !within(trusted, a) {
				return a
			}
			list = list[:max(comma, 0)]
		}
	}
	return a
}

// forwardedAddress parses an element of X-Forwarded-For. Some proxies add the port of the client.
func forwardedAddress(text string) netip.Addr {
	if a, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return a.Unmap()
	}
	a, _ := netip.ParseAddrPort(text)
	return a.Addr().Unmap()
}

var forwardedFor = []byte("X-Forwarded-For")

func within(networks []netip.Prefix, a netip.Addr) bool {
	for _, n := range networks {
		if n.Contains(a) {
			return true
		}
	}
	return false
}

// content forwards the part of b that belongs to the request body.
func (c *client) content(b []byte) (rest []byte, over bool) {
	u := c.server
	if u.Connected() && (!u.IsStream() || len(u.Retained()) > keepRequest) {
		u.Release() // from now on, the request cannot be repeated
	}
	if c.mirror != nil {
		c.mirror.content(b)
	}
	rest, over, err := c.body.pass(c.w, &c.input, b, &u.Conn)
	switch {
	case err != nil:
		// The server has received a part of the request, and must see that it is incomplete.
		began := u.began
		c.server = nil
		u.abandon()
		if began {
			c.w.refused(&c.record, int(c.record.status), stats.BadRequest)
			c.Break()
		} else {
			c.refuse(err.(*http1.Error))
		}
		return nil, false
	case over:
		c.sent()
	default:
		c.Expire(c.idleTimeout())
		if n := c.body.bulk(); n >= large && len(rest) == 0 && !c.IsStream() && !u.IsStream() && (c.mirror == nil || c.mirror.over) {
			c.lastSent = u.Sent()
			c.Pass(&u.Conn, n)
			c.CountPassed(&c.record.received)
		}
	}
	return rest, over
}

// sent is called when the request is complete.
func (c *client) sent() {
	c.phase = waiting
	c.Expire(0)
	c.server.awaited()
}

// Passed implements [loop.Handler].
func (c *client) Passed() {
	if c.body.passed(c.body.bulk()); c.body.framing == http1.Sized {
		c.sent()
	} else {
		c.Expire(c.idleTimeout())
	}
}

// done is called when the response is complete.
func (c *client) done() {
	c.server = nil
	c.releaseMirror()
	switch {
	case c.phase == sending || c.last && (!c.final || len(c.input.held) > 0):
		c.Linger()
	case c.last:
		c.Close()
	default:
		c.phase = idle
		if c.w.draining {
			c.Expire(drainGrace)
		} else {
			c.Expire(c.timeouts().KeepAlive)
		}
	}
	c.proceed()
}

// End implements [loop.Handler]. A client that has closed its side of the connection still gets the responses to its requests.
func (c *client) End() {
	c.halfClosed = true
	switch {
	case c.phase == sending, c.phase == checking && c.body.framing != http1.NoBody:
		c.cancelRequest()
		c.Close()
	case c.hasNoRequest():
		c.input.forget(c.w.Loop)
		c.Close()
	}
}

// cancelRequest cancels the current request.
func (c *client) cancelRequest() {
	c.unqueue()
	c.releaseMirror()
	c.forgetAdmission()
	if u := c.server; u != nil {
		c.server = nil
		u.abandon()
	}
	c.w.answered(&c.record, int(c.record.status), "") // clients usually end event streams this way
	c.input.forget(c.w.Loop)
}

// Lost implements [loop.Handler].
func (c *client) Lost(error) { c.cancelRequest() }

// Drained implements [loop.Handler].
func (c *client) Drained() {
	if c.server != nil {
		c.Expire(0)
		c.server.Resume()
		c.server.Expire(c.server.idleTimeout())
		return
	}
	c.proceed()
}

// full stops reading from the server until the client has received the buffered data.
func (c *client) full() {
	c.server.Pause()
	c.lastSent = c.Sent()
	c.Expire(c.timeouts().Client)
}

// Expired implements [loop.Handler].
func (c *client) Expired() {
	switch {
	case c.ticket != nil:
		c.retry()
	case c.Passing() && c.server.Sent() != c.lastSent:
		c.lastSent = c.server.Sent()
		c.Expire(c.timeouts().Client)
		return
	case c.Passing() && c.server.Blocked():
		u := c.server
		u.server.logFailure(u.w, slow, u.config.Name, errNotTaken)
		u.fail(504, stats.SlowServer, "the server does not take the request")
		u.Abort()
	case c.Blocked():
		if n := c.Sent(); n != c.lastSent { // slow, but still reading
			c.lastSent = n
			c.Expire(c.timeouts().Client)
			return
		}
		c.w.refused(&c.record, int(c.record.status), stats.SlowReader)
		c.cancelRequest()
		c.Abort()
	case c.phase == idle:
		if !c.served && !c.w.draining && !c.handshaking {
			c.w.counts.Refused[stats.Silent].Add(1)
		}
		c.Close()
	case c.phase == readingHeader:
		c.refuse(errSlowHead)
	case c.phase == sending && c.server != nil && !c.server.began:
		c.server.abandon()
		c.server = nil
		c.refuse(errSlowBody)
	case c.phase == sending && c.server != nil && c.Sent() != c.lastSent: // the server responds while the request is still being sent
		c.lastSent = c.Sent()
		c.Expire(c.idleTimeout())
	default:
		c.cancelRequest()
		c.Break()
	}
	c.requestProcessed()
}
