package proxy

import (
	"bytes"
	"cmp"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/distributor/internal/clientcert"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// client is a connection from a client, with the state that outlives its requests. Its handler depends on the protocol.
type client struct {
	loop.Conn
	w         *worker
	listener  *listener
	from      netip.AddrPort
	opened    time.Duration
	protocol  distconf.Protocol // of the listener when the client connected
	decrypts  bool              // likewise: the listener terminates TLS
	proxied   bool              // a PROXY protocol header must come first
	relayedTo *netip.AddrPort   // local address of a connection that a replaced process relays; otherwise nil
	relay     *relay            // non-nil after that header

	secure      *hello // nil without TLS
	certificate *clientcert.Identity
	expires     time.Duration // when the certificate does; 0: there is none

	counted     *listener // whose connection limit the connection counts against; may be nil
	limit       int       // that applied when the connection was counted; 0: none
	largeHeader bool      // see admitLargeHeader
	tunneled    bool      // it also counts in worker.tunnels
	overLimit   bool      // the client has too many connections
	private     []*server // connections that servers have tied to this one

	sendsTrailers bool // one of its requests has had trailers for an HTTP/2 server
}

func (w *worker) newClient(ln *listener, from netip.AddrPort) *client {
	l := ln.config()
	proxied := within(l.ProxyFrom, from.Addr())
	return &client{w: w, listener: ln, from: from, opened: w.Now(), protocol: l.Protocol, decrypts: l.TerminatesTLS(), proxied: proxied}
}

// adopt starts to serve the socket, and reports whether that has succeeded.
func (c *client) adopt(fd int, h loop.Handler) bool {
	if err := c.w.Adopt(&c.Conn, fd, h); err != nil {
		c.w.logRarely("failed to accept a connection", "client", c.from, "error", err)
		return false
	}
	c.Expire(c.timeouts().Request)
	return true
}

// watchClose makes the loop call closed. Connections that hold nothing need not pay for that.
func (c *client) watchClose() { c.OnClose(c.closed) }

func (c *client) closed() {
	c.uncount()
	c.headerEnded()
	for _, srv := range c.private {
		srv.retire()
	}
}

func (c *client) timeouts() *distconf.Timeouts { return &c.w.site.file.Timeouts }

// aged reports whether the connection has reached max_connection_age. That is up to a fifth earlier, depending on the client's port, so
// that connections that began together do not end together.
func (c *client) aged() bool {
	limit := c.listener.config().MaxConnectionAge
	if limit == 0 {
		return false
	}
	jitter := c.from.Port() * 40503 // spreads consecutive ports over the range of uint16
	return c.w.Now()-c.opened >= limit-limit/5*time.Duration(jitter)>>16
}

func (c *client) scheme() string {
	if c.secure != nil {
		return "https"
	}
	return "http"
}

// identifyClient determines who sent the request, and hides what the client may not claim about itself from all later steps.
func (x *exchange) identifyClient() {
	c, h := x.client, &x.request.Header
	x.address, x.https = c.from.Addr(), c.secure != nil
	x.trusted = within(x.listener.ForwardedFrom, x.address)
	if x.trusted {
		x.address = reportedAddress(h, x.listener, x.address)
		if proto := firstElement(h.Get("X-Forwarded-Proto")); len(proto) > 0 {
			x.https = bytes.EqualFold(proto, []byte("https"))
		}
	}
	x.hides = x.hideIdentity(h, true)
}

// firstElement returns the first element of a list, which the outermost proxy has added.
func firstElement(list []byte) []byte {
	first, _, _ := bytes.Cut(list, []byte{','})
	return message.TrimSpace(first)
}

// reportedAddress returns the address of the client that a trusted proxy at a reports. If that is something else than an address, the
// result is invalid and matches no condition. The proxy's own address could match routes for internal networks.
func reportedAddress(h *message.Header, l *distconf.Listener, a netip.Addr) netip.Addr {
	// Each proxy appends the address from which it received the request. The last one that is not a trusted proxy is the client.
	for i := len(h.Fields) - 1; i >= 0; i-- {
		f := &h.Fields[i]
		if !f.Is(cmp.Or(l.ClientHeader, "X-Forwarded-For")) {
			continue
		}
		var final bool
		a, final = route.ReportedClient(l, f.Value, a)
		if final {
			break
		}
	}
	return a
}

func within(networks []netip.Prefix, a netip.Addr) bool {
	for _, n := range networks {
		if n.Contains(a) {
			return true
		}
	}
	return false
}
