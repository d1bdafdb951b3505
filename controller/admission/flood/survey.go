package flood

import (
	"context"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// sampleSize is the number of entries from which the main source is derived. The kernel lists them in a random order.
const sampleSize = 4096

// sourceLengths has the lengths of the networks that can be the main source, by the length of an address, the narrowest first. Viewers
// read the verdict, so none is narrower than the networks that they may see.
var sourceLengths = map[int][]int{32: {24, 20, 16, 12, 8}, 128: {48, 40, 32}}

// mainSource returns the narrowest network with more than half of the clients; the zero value if there is none.
func mainSource(clients []netip.Addr) netip.Prefix {
	counts := make(map[netip.Prefix]int)
	var best netip.Prefix
	for _, a := range clients {
		for _, bits := range sourceLengths[a.BitLen()] {
			p := netip.PrefixFrom(a, bits).Masked()
			counts[p]++
			if 2*counts[p] > len(clients) && bits > best.Bits() {
				best = p
			}
		}
	}
	return best
}

// survey reads the table, and returns its main source. Unless surgeSince is zero, it also records the clients of the UDP flows that are
// older than that as served: a director sees no replies that would prove it.
func (g *Guard) survey(ctx context.Context, surgeSince time.Time) netip.Prefix {
	timeouts, err := g.o.Kernel.Timeouts(ctx)
	room := 0
	if err == nil && !surgeSince.IsZero() && g.hasUDP() {
		room = generation / 2
	}
	var sample []netip.Addr
	_, _ = g.o.Connections(ctx, func(c *ipvs.Connection) bool { // after an error, the sample is smaller
		if len(sample) < sampleSize {
			sample = append(sample, c.Client.Addr())
		}
		isFlow := c.Protocol == ipvs.UDP && c.Client.Port() != 0
		if idle := timeouts.UDP - c.Expires - time.Second; room > 0 && isFlow && idle > time.Since(surgeSince) {
			g.o.Served.Add(c.Client.Addr())
			room--
		}
		return len(sample) < sampleSize || room > 0
	})
	return mainSource(sample)
}

func (g *Guard) hasUDP() bool {
	services := g.o.Specification().Services
	for i := range services {
		if services[i].Transport() == ipvs.UDP {
			return true
		}
	}
	return false
}
