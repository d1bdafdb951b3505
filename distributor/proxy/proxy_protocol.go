package proxy

import (
	"net/netip"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/proxyproto"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

var errProxyHeader = &http1.Error{Status: 400, Reason: "the connection does not begin with a valid PROXY protocol header"}

// relay is a proxy that has sent a PROXY protocol header.
type relay struct {
	peer        netip.Addr
	destination netip.AddrPort // to which the client has connected; invalid if the header has no addresses
}

// readProxyHeader parses the PROXY protocol header at the beginning of b, and returns the data after it. If the header is incomplete, it
// returns b, and c.proxied remains true.
func (c *client) readProxyHeader(b []byte) (rest []byte, valid bool) {
	from, to, size, err := proxyproto.Parse(b)
	switch {
	case err == proxyproto.ErrIncomplete:
		return b, true
	case err != nil:
		c.w.log.Debug("a connection does not begin with a valid PROXY protocol header", "client", c.from)
		return nil, false
	}
	c.proxied, c.relay = false, &relay{peer: c.from.Addr(), destination: to}
	if from.IsValid() { // otherwise the proxy itself is the client
		c.from = from
	}
	return b[size:], true
}

func (ln *listener) config() *distconf.Listener { return &ln.site.file.Listeners[ln.index] }

// destination returns the address to which the client has connected, as a PROXY protocol header reports it.
func (c *client) destination() netip.AddrPort {
	if c.relay != nil && c.relay.destination.IsValid() {
		return c.relay.destination
	}
	return c.local()
}

// local returns the address of this side of the connection.
func (c *client) local() netip.AddrPort {
	if c.relayedTo != nil {
		return *c.relayedTo
	}
	if a := c.Local(); a.IsValid() && !c.Closed() {
		return a
	}
	return c.listener.Address
}
