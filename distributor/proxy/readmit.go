package proxy

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/internal/clientcert"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Some decisions are made once for a connection: its listener and protocol, the PROXY header, the TLS handshake, and the connection limit.
// They are made again after a reload, and after a change of the files that verify client certificates.

// downstreamHandler is the handler of a client connection.
type downstreamHandler interface {
	downstreamClient() *client
	// dismiss lets the connection complete its current requests, but start no others. A tunnel stays.
	dismiss()
}

var _ = []downstreamHandler{(*http1Downstream)(nil), (*http2Session)(nil), (*tlsDownstream)(nil), (*tcpDownstream)(nil), (*side)(nil)}

func (c *client) downstreamClient() *client { return c }

// readmitClients applies the current configuration to all open connections. moved is true if the addresses of the listeners have changed.
func (w *worker) readmitClients(moved bool) {
	w.Each(func(h loop.Handler) {
		d, ok := h.(downstreamHandler)
		if !ok {
			return
		}
		c := d.downstreamClient()
		defer c.Rescue()
		if moved {
			c.findListener()
		}
		switch {
		case c.revoked():
			c.Abort()
			if s, ok := h.(*side); ok {
				s.abort()
			} else {
				h.Lost(nil)
			}
		case c.admissible():
			c.recount()
		default:
			d.dismiss()
		}
	})
}

// findListener selects the listener that would accept the connection now, if there is one. A socket on "::" also accepts IPv4 clients.
func (c *client) findListener() {
	local := c.local()
	at := func(a netip.Addr) *listener { return c.w.listeners[netip.AddrPortFrom(a, local.Port())] }
	ln := at(local.Addr())
	if local.Addr().Is4() {
		ln = cmp.Or(ln, at(netip.IPv4Unspecified()))
	}
	c.listener = cmp.Or(ln, at(netip.IPv6Unspecified()), c.listener)
}

// admissible reports whether a new connection of the client would be accepted, and be treated as this one. It updates c.certificate.
func (c *client) admissible() bool {
	l, peer := c.listener.config(), c.from.Addr()
	if c.relay != nil {
		peer = c.relay.peer
	}
	if c.listener.site != c.w.site || l.Protocol != c.protocol || within(l.ProxyFrom, peer) != (c.proxied || c.relay != nil) {
		return false
	}
	if l.Protocol == distconf.TCP && l.TerminatesTLS() != c.decrypts {
		return false
	}
	return c.secure == nil || c.secure.version >= l.MinTLSVersion && c.verifyCertificate()
}

// revoked reports whether the client has lost its access through a revocation list, even if a reload has removed its listener.
func (c *client) revoked() bool {
	if c.secure == nil {
		return false
	}
	auth, files := c.listener.config().ClientAuthFor(c.secure.name), c.w.site.files.tls
	if auth == nil || files.clientCAs[[2]string{auth.CA, auth.CRL}] == nil {
		return false
	}
	a := files.authorities(auth)
	return slices.ContainsFunc(slices.Concat(c.secure.chains...), a.revocations.Revoked) && a.validUntil(c.secure.chains).IsZero()
}

// verifyCertificate applies the listener's client_auth to the result of the handshake, and reports whether the client passes.
func (c *client) verifyCertificate() bool {
	h := c.secure
	auth := c.listener.config().ClientAuthFor(h.name)
	switch {
	case auth == nil:
		h.certificate, c.certificate, c.expires = nil, nil, 0
		return true
	case len(h.chains) == 0: // a client that was not asked may have a certificate
		return auth.Optional && h.requested
	}
	until := c.listener.site.files.tls.authorities(auth).validUntil(h.chains)
	left := time.Until(until)
	if left <= 0 {
		return false
	}
	c.expires = c.w.Now() + min(left, math.MaxInt64/2)
	if h.certificate == nil {
		h.certificate = h.chains[0][0]
		c.certificate = clientcert.New(h.certificate)
	}
	return true
}

// certificateExpired reports whether the client's certificate, or one of its issuers, has expired since the handshake.
func (c *client) certificateExpired() bool { return c.expires != 0 && c.w.Now() >= c.expires }

// dismiss implements [downstreamHandler].
func (d *http1Downstream) dismiss() {
	if d.current != nil {
		d.current.recipient.Last = true
		return
	}
	d.phase = ended
	d.Linger()
	d.resume()
}

func (h *http2Session) downstreamClient() *client { return h.client }

// dismiss implements [downstreamHandler]. The client can repeat the requests that are on their way.
func (h *http2Session) dismiss() {
	if !h.core.Exhausted() {
		h.announced, h.ending = true, true
		h.prepare()
		h.core.GoAway(http2.NoError, "")
		h.streamEnded()
	}
}

// dismiss implements [downstreamHandler].
func (d *tlsDownstream) dismiss() { d.End() }

// dismiss implements [downstreamHandler].
func (d *tcpDownstream) dismiss() {
	if !d.routed {
		d.input.forget(d.w.Loop)
		d.Close()
	}
}

func (s *side) downstreamClient() *client { return s.attempt.client }

// dismiss implements [downstreamHandler].
func (s *side) dismiss() {}
