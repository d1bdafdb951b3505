package controller

import (
	"net/netip"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// nextHopLinger is how long a route remains after the old path. The kernel may keep closed connections for this long, and one late packet
// of theirs would be enough to misdirect the others.
const nextHopLinger = 15 * time.Minute

// nextHops maintains the routes to real servers that have connections by direct routing and by another method; see [Options].NextHop.
type nextHops struct {
	opts    *Options
	needed  map[netip.Addr]time.Time // when each route was last needed
	failing map[netip.Addr]bool
}

// update adds the routes that the changes of path need, also if another program has removed them, and removes those that have expired. It
// must be called before a server switches.
func (n *nextHops) update(p paths, now time.Time) {
	if n.opts.NextHop == nil {
		return
	}
	for _, changes := range p {
		for c := range changes.All() {
			direct := c.From.Forward == ipvs.DirectRoute || c.To.Forward == ipvs.DirectRoute
			if direct && c.From.DestKey == c.To.DestKey {
				n.needed[c.To.Addr] = now
			}
		}
	}
	for server, last := range n.needed {
		n.set(server, now.Sub(last) < nextHopLinger)
	}
}

// clear removes all routes.
func (n *nextHops) clear() {
	for server := range n.needed {
		n.set(server, false)
	}
}

func (n *nextHops) set(server netip.Addr, on bool) {
	err := n.opts.NextHop(server, on)
	if err != nil && on && !n.failing[server] {
		n.opts.Log.Error("direct routing to a real server may fail until its old path has no connections", "server", server, "error", err)
	}
	n.failing[server] = err != nil
	if !on {
		delete(n.needed, server)
		delete(n.failing, server)
	}
}
