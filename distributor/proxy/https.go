package proxy

import (
	"crypto/tls"
	"net/netip"
)

// acceptTLS starts the TLS handshake with a client, or first reads the PROXY protocol header.
func (w *worker) acceptTLS(ln *listener, fd int, from netip.AddrPort) {
	c := w.adopt(ln, fd, from)
	if c == nil {
		return
	}
	c.handshaking = true
	if within(ln.config().ProxyFrom, from.Addr()) {
		c.Handle(&proxyHeaderReader{client: c})
	} else {
		c.startTLS()
	}
}

func (c *client) startTLS() {
	w := c.w
	if c.limitConnections(); c.Closed() {
		return
	}
	c.Secure(c.listener.site.listenerTLS(c.listener.index), func(state tls.ConnectionState, err error) {
		if err != nil {
			w.counts.HandshakesFailed.Add(1)
			w.log.Debug("a TLS handshake failed", "client", c.from, "error", err)
			return
		}
		if state.DidResume {
			w.counts.HandshakesResumed.Add(1)
		} else {
			w.counts.HandshakesFull.Add(1)
		}
		if state.NegotiatedProtocol == protocolACME { // the ACME server only validates the handshake
			c.Close()
			return
		}
		w.accepted(c.listener)
		c.handshaking = false
		c.secure = &hello{name: []byte(state.ServerName), protocols: []string{state.NegotiatedProtocol}}
		if len(state.VerifiedChains) > 0 {
			c.secure.certificate = state.PeerCertificates[0]
		}
		if state.NegotiatedProtocol == "h2" {
			c.speakHTTP2()
			return
		}
		c.Expire(c.timeouts().Request)
	})
}

// proxyHeaderReader reads the PROXY protocol header that precedes a TLS handshake.
type proxyHeaderReader struct {
	*client
	input input
}

// Data implements [loop.Handler].
func (i *proxyHeaderReader) Data(b []byte) { i.input.feed(i.w.Loop, b, i) }

// work implements [consumer].
func (i *proxyHeaderReader) work(b []byte) []byte {
	from, size, ok := readProxyHeader(b, i.from)
	switch {
	case !ok:
		i.w.counts.HandshakesFailed.Add(1)
		i.w.log.Debug("a connection does not begin with a valid PROXY protocol header", "client", i.from)
		i.Close()
		return nil
	case size == 0:
		return b
	}
	i.from = from
	i.Handle(i.client)
	i.startTLS()
	i.Feed(b[size:])
	return nil
}

// End implements [loop.Handler].
func (i *proxyHeaderReader) End() {
	i.input.forget(i.w.Loop)
	i.Close()
}

// Lost implements [loop.Handler].
func (i *proxyHeaderReader) Lost(error) { i.input.forget(i.w.Loop) }

// Expired implements [loop.Handler].
func (i *proxyHeaderReader) Expired() {
	i.w.counts.HandshakesFailed.Add(1)
	i.End()
}
