package director

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/ipvs"
)

// orderText converts the order in which real servers were added to the form that is announced to other directors.
func orderText(order map[ipvs.Key][]ipvs.DestKey) map[string][]string {
	out := make(map[string][]string, len(order))
	for k, list := range order {
		for _, server := range list {
			out[k.String()] = append(out[k.String()], server.String())
		}
	}
	return out
}

// referenceDirector returns the state of the director whose table the others must match: the leader, or otherwise any director that serves.
// It returns nil if there is no other director.
func (c *Cluster) referenceDirector() (out *gossip.Routing) {
	others := c.peers.Others()
	for _, name := range slices.Sorted(maps.Keys(others)) {
		x := others[name]
		if x.Routing == nil || x.Routing.Table == "" {
			continue
		}
		if slices.Contains(x.Active, c.roles.leading()) {
			return x.Routing
		}
		if out == nil {
			out = x.Routing
		}
	}
	return out
}

// orderOf returns the order in which the other directors added the real servers of an anycast service, based on
// [Cluster.referenceDirector]. Nil means the order of the addresses, and an empty list that the order is unknown and must not change.
func (c *Cluster) orderOf(service ipvs.Key) []ipvs.DestKey {
	from := c.referenceDirector()
	if from == nil {
		return nil
	}
	servers, known := from.OrderOf(service.String())
	if !known {
		return []ipvs.DestKey{}
	}
	var out []ipvs.DestKey
	for _, text := range servers {
		if a, err := netip.ParseAddrPort(text); err == nil {
			out = append(out, ipvs.DestKey{Addr: a.Addr(), Port: a.Port()})
		}
	}
	return out
}

// synchronised reports whether this director has the table and the connections of the others, which anycast VIPs require.
func (c *Cluster) synchronised(ctx context.Context, k *kernelReporter) bool {
	report := k.report(ctx)
	if m := c.referenceDirector(); m != nil && m.Table != report.Shape.Sum {
		k.controller.Reconcile() // the tables may differ only in the order of real servers
		return false
	}
	own := report.Connections
	for _, other := range c.peers.Others() {
		if !KnowsConnections(own, other.Conns) {
			return false
		}
	}
	return true
}
