package agent

import (
	"net/netip"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

// sourceGrace is how long this host accepts tunnels from an address that a director no longer announces. A director that has restarted only
// knows its sources once the agents have reported, but its kernel may be forwarding all the time.
const sourceGrace = 30 * time.Second

// tunnelSources has the accepted source addresses of the directors.
type tunnelSources map[netip.Addr]tunnelSource

type tunnelSource struct {
	mtu   int       // as last announced
	until time.Time // zero while it is announced
}

// update records the announcements, and returns the withdrawn sources that are still accepted. due is called when one has expired.
func (s tunnelSources) update(announced []gossip.Tunnels, due func()) (kept []gossip.Tunnels) {
	current := make(map[netip.Addr]bool)
	for _, t := range announced {
		for _, a := range t.Sources {
			s[a], current[a] = tunnelSource{mtu: t.MTU}, true
		}
	}
	for a, x := range s {
		switch {
		case current[a]:
			continue
		case x.until.IsZero():
			s[a] = tunnelSource{x.mtu, time.Now().Add(sourceGrace)}
			time.AfterFunc(sourceGrace, due)
		case !time.Now().Before(x.until):
			delete(s, a)
			continue
		}
		kept = append(kept, gossip.Tunnels{Sources: []netip.Addr{a}, MTU: x.mtu})
	}
	return kept
}
