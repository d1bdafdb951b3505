package proxy

import (
	"crypto/tls"
	"errors"
	"io"
	"net/netip"
)

// tlsDownstream is the handler of a client until the end of the TLS handshake.
type tlsDownstream struct {
	*client
	input input    // the PROXY protocol header
	rules listener // at the start of the handshake; it keeps the site in memory until the end: see weakly
}

// acceptTLS starts the TLS handshake with a client, or first reads the PROXY protocol header.
func (w *worker) acceptTLS(ln *listener, fd int, from netip.AddrPort) {
	d := &tlsDownstream{client: w.newClient(ln, from)}
	if !d.adopt(fd, d) {
		return
	}
	d.GiveUp(d.timeouts().Client)
	if !d.proxied {
		d.startHandshake()
	}
}

func (d *tlsDownstream) startHandshake() {
	d.limitConnections()
	if !d.Closed() {
		d.rules = *d.listener
		d.Secure(d.listener.site.listenerTLS(d.listener.index), d.handshakeEnded)
	}
}

func (d *tlsDownstream) handshakeEnded(state tls.ConnectionState, err error) {
	c, w, rules := d.client, d.w, d.rules.config()
	d.rules = listener{}
	switch {
	case err != nil:
		w.counts.HandshakesFailed.Add(1)
		if !errors.Is(err, io.EOF) { // a health check only connects
			w.countFailedHandshake(rules, c.from.Addr())
		}
		w.log.Debug("a TLS handshake failed", "client", c.from, "error", err)
		return
	case state.DidResume:
		w.counts.HandshakesResumed.Add(1)
	default:
		w.counts.HandshakesFull.Add(1)
	}
	if state.NegotiatedProtocol == protocolACME { // the ACME server only validates the handshake
		c.Close()
		return
	}
	w.accepted(c.listener)
	c.secure = &hello{name: []byte(state.ServerName), protocols: []string{state.NegotiatedProtocol}}
	c.secure.version, c.secure.chains = state.Version, state.VerifiedChains
	c.secure.requested = rules.ClientAuthFor(c.secure.name) != nil
	if !c.admissible() { // the configuration has changed during the handshake
		c.Close()
		return
	}
	if !c.protocol.Requests() {
		c.relayDecrypted()
		return
	}
	if state.NegotiatedProtocol == "h2" {
		c.speakHTTP2()
		return
	}
	c.Handle(&http1Downstream{client: c})
	c.Expire(c.timeouts().Request)
}

// Data implements [loop.Handler].
func (d *tlsDownstream) Data(b []byte) { d.input.feed(d.w.Loop, b, d) }

// consume implements [consumer].
func (d *tlsDownstream) consume(b []byte) []byte {
	b, valid := d.readProxyHeader(b)
	switch {
	case !valid:
		d.Expired()
	case d.proxied:
		return b
	default:
		d.startHandshake()
		d.Feed(b)
	}
	return nil
}

// End implements [loop.Handler].
func (d *tlsDownstream) End() {
	d.input.forget(d.w.Loop)
	d.Close()
}

// Lost implements [loop.Handler].
func (d *tlsDownstream) Lost(error) { d.input.forget(d.w.Loop) }

// Drained implements [loop.Handler].
func (d *tlsDownstream) Drained() {}

// Passed implements [loop.Handler].
func (d *tlsDownstream) Passed() {}

// Expired implements [loop.Handler].
func (d *tlsDownstream) Expired() {
	if d.proxied { // otherwise handshakeEnded counts it
		d.w.counts.HandshakesFailed.Add(1)
	}
	d.End()
}

// drain implements [drainer].
func (d *tlsDownstream) drain() {
	if d.w.hurries {
		d.Expire(drainGrace)
	}
}
