package server

import (
	"context"
	"net/netip"

	"github.com/drover-lb/drover/api/healthcheck"
	prober "github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/distributor/proxyproto"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/host/unixsocket"
)

// probers check real servers at their own addresses. The index is the version of the PROXY protocol to send.
var probers = [...]prober.Prober{{}, {Greeter: proxyHeader(1)}, {Greeter: proxyHeader(2)}}

// proxyHeader is the version of a PROXY protocol header.
type proxyHeader int

// Greeting implements [prober.Greeter].
func (v proxyHeader) Greeting(from, to netip.AddrPort) []byte {
	return proxyproto.Append(nil, int(v), from, to)
}

// probe checks a real server of a pool once, in the same way as directors check the real servers of services.
func probe(ctx context.Context, server netip.AddrPort, c *distconf.Check) error {
	check := spec.Check{Check: c.Check}
	check.Path, check.Bind = spec.PathRIP, c.Bind
	if c.Socket != "" {
		p := prober.Prober{Greeter: probers[c.SendProxy].Greeter, Socket: c.Socket}
		_, err := p.Probe(ctx, healthcheck.Target{Check: check}, 0)
		return unixsocket.Explain(c.Socket, err)
	}
	_, err := probers[c.SendProxy].Probe(ctx, healthcheck.Target{Check: check, Place: spec.Place{To: server}}, 0)
	return err
}
