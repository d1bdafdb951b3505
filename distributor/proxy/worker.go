package proxy

import (
	"crypto/tls"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/accesslog"
	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/passwords"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/distributor/stats"
)

// worker is the state of one event loop. It needs no locks.
type worker struct {
	*loop.Loop
	log         *slog.Logger
	site        *site
	pickers     []*balance.Picker // by index of the pool
	servers     [][]*server       // by index of the pool and of the server
	known       map[endpoint]*server
	listeners   map[netip.AddrPort]*listener
	host        *resources
	checker     *passwords.Checker // shared by all event loops
	connections *connectionCounts  // shared by all event loops
	draining    bool
	queues      map[*balance.Pool][]*client // clients that wait for a server; may contain some that no longer do

	counts *stats.Loop
	seen   *stats.Site       // counters for the current site
	lines  *accesslog.Buffer // nil: no access log
	entry  []byte            // buffer for the beginning of a line

	// Only one message is processed at a time, so these buffers are reused.
	request  http1.Request
	response http1.Response
	trailer  http1.Head
	reply    http1.Response // response to be translated to HTTP/2
	section  http1.Head     // trailer section to be translated to HTTP/2
	outgoing http1.Request  // request to be translated to HTTP/2
	text     []byte         // request translated from HTTP/2
	answer   []byte         // response translated from HTTP/2
	frames   [][]byte       // unused frame buffers
	query    route.Request
	view     requestView
	scratch  []byte
	target   []byte // rewritten request target

	repaired   []byte // header of an invalid response after its repair
	requestID  []byte // of the current request; empty if not needed yet
	compressor compressor
	challenges map[string]string // responses to http-01 challenges by path; nil: none
}

// server has the connections of a loop to a real server. The most recently used idle connection is last.
type server struct {
	endpoint
	idle   []*upstream
	shared []*http2Link // HTTP/2 connections
	secure *tls.Config  // nil without TLS

	logged [failures]time.Duration // when a failure of each kind was last logged

	closesAfter, closesUntil time.Duration // the server closes connections after this idle time, as observed recently; see closed
}

// endpoint identifies a real server and its protocol.
type endpoint struct {
	address config.Endpoint
	h2c     bool
	tls     config.ServerTLS
}

func endpointOf(p *config.Pool, member int) endpoint {
	m := endpoint{address: p.Servers[member].Endpoint(), h2c: p.H2C}
	if p.TLS != nil {
		m.tls = *p.TLS
	}
	return m
}

// dial connects to a real server.
func (w *worker) dial(c *loop.Conn, to config.Endpoint, h loop.Handler) error {
	if to.Socket != "" {
		return w.DialSocket(c, to.Socket, h)
	}
	return w.Dial(c, to.Address, h)
}

// listener is a listener of the current configuration, or of a previous one if a reload has removed it.
type listener struct {
	*loop.Listener
	site  *site
	index int
}

func (ln *listener) protocol() config.Protocol { return ln.site.file.Listeners[ln.index].Protocol }

// use applies a new configuration to new requests.
func (w *worker) use(s *site) {
	w.site = s
	if w.counts == nil {
		w.counts = new(stats.Loop)
		w.Copied, w.Spliced = w.counts.Copied.Add, w.counts.Spliced.Add
	}
	w.seen = w.counts.Use(s.file)
	w.pickers, w.servers = nil, nil
	known := map[endpoint]*server{}
	for i := range s.file.Pools {
		w.pickers = append(w.pickers, s.pools[i].Picker())
		var servers []*server
		for j := range s.file.Pools[i].Servers {
			a := endpointOf(&s.file.Pools[i], j)
			if known[a] == nil {
				if known[a] = w.known[a]; known[a] == nil {
					known[a] = &server{endpoint: a}
				}
			}
			known[a].secure = s.upstreamTLS(i, j)
			servers = append(servers, known[a])
		}
		w.servers = append(w.servers, servers)
	}
	for a, old := range w.known {
		if known[a] == nil {
			for len(old.idle) > 0 {
				old.idle[len(old.idle)-1].discard()
			}
			defer old.closeIdle() // when it is no longer in w.known
		}
	}
	w.known = known
}

// closeIdle closes HTTP/2 connections without requests.
func (srv *server) closeIdle() {
	for _, h := range slices.Clone(srv.shared) {
		h.closeIfIdle()
	}
}

// consumer processes received data, and returns the part that must wait for more.
type consumer interface{ work(b []byte) []byte }

// input buffers received data that cannot be processed yet: an incomplete header, or pipelined requests.
type input struct {
	held []byte
	seen int // length of the data that is known to be incomplete
}

// feed processes the buffered data followed by b, and buffers what remains.
func (in *input) feed(l *loop.Loop, b []byte, to consumer) {
	if len(in.held) == 0 {
		if rest := to.work(b); len(rest) > 0 {
			in.held = l.Hold(nil, rest)
		}
		return
	}
	in.held = l.Hold(in.held, b)
	in.process(l, to)
}

// process processes the buffered data.
func (in *input) process(l *loop.Loop, to consumer) {
	rest := to.work(in.held)
	if len(rest) == 0 {
		in.forget(l)
		return
	}
	in.held = in.held[:copy(in.held, rest)]
}

func (in *input) forget(l *loop.Loop) {
	l.Free(in.held)
	in.held, in.seen = nil, 0
}

// body tracks the position in the body of a message while it is forwarded.
type body struct {
	framing http1.Framing
	left    int64 // remaining bytes, if framing is Sized
	chunks  http1.Chunks
	trailer bool // the trailer section follows
	bare    bool // forward chunked content without the chunk framing, for clients that do not support it

	counter *int64 // counts the bytes of content; may be nil
	most    int64  // size limit of a chunked body; 0: none
}

func bodyOf(h *http1.Head) body { return body{framing: h.Framing, left: h.Length} }

// count adds n bytes of content.
func (p *body) count(n int) {
	if p.counter != nil {
		*p.counter += int64(n)
	}
}

// pass writes the part of b that belongs to the body to another connection. If over is true, rest is the data after the body; otherwise it
// is data that must wait for more.
func (p *body) pass(w *worker, in *input, b []byte, to *loop.Conn) (rest []byte, over bool, err error) {
	switch p.framing {
	case http1.NoBody:
		return b, true, nil
	case http1.UntilClose:
		p.count(len(b))
		to.Write(b)
		return nil, false, nil
	case http1.Sized:
		n := min(p.left, int64(len(b)))
		p.count(int(n))
		to.Write(b[:n])
		p.left -= n
		return b[n:], p.left == 0, nil
	}
	start, i := 0, 0 // data in between is forwarded unchanged
	for i < len(b) && !p.trailer {
		n, part, err := p.chunks.Next(b[i:])
		if err != nil {
			return nil, false, err
		}
		if part == http1.Skip || p.bare && part != http1.Data {
			to.Write(b[start:i])
			start = i + n
		}
		if part == http1.Data {
			if p.count(n); p.most > 0 && *p.counter > p.most {
				return nil, false, errLargeBody
			}
		}
		i += n
		p.trailer = part == http1.Last
	}
	to.Write(b[start:i])
	b = b[i:]
	if !p.trailer || len(b) == 0 {
		return nil, false, nil
	}
	if in.seen > 0 {
		next, ended := http1.Ended(b, in.seen)
		if in.seen = next; !ended {
			return b, false, nil
		}
	}
	switch err := w.trailer.Trailer(b); err {
	case nil:
	case http1.ErrIncomplete:
		in.seen = len(b)
		return b, false, nil
	default:
		return nil, false, err
	}
	in.seen = 0
	if !p.bare {
		to.Write(b[:w.trailer.Size])
	}
	return b[w.trailer.Size:], true, nil
}

// bulk returns how many bytes can be forwarded without parsing them.
func (p *body) bulk() int64 {
	switch {
	case p.framing == http1.Sized:
		return p.left
	case p.framing == http1.UntilClose:
		return loop.Endless
	case p.framing == http1.Chunked && !p.trailer && p.most == 0:
		return p.chunks.Left()
	}
	return 0
}

// passed skips n bytes that were forwarded without parsing.
func (p *body) passed(n int64) {
	if p.framing == http1.Chunked {
		p.chunks.Advance(n)
	} else {
		p.left -= n
	}
}

// large is the minimum number of bytes for which splicing is worthwhile.
const large = 128 << 10
