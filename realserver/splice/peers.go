package splice

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
)

// peers has the other agents that take part in direct return.
type peers struct {
	byName    map[string]*peer
	byAddress map[netip.Addr]*peer
}

type peer struct {
	gossip.DirectReturn
	name  string
	alive bool
	vips  []netip.Addr // that it has, and that a director announces for its pools
}

func peersOf(n *cluster.Node) *peers {
	out := &peers{byName: map[string]*peer{}, byAddress: map[netip.Addr]*peer{}}
	for r, d := range gossip.DirectReturnRecord.All(n) {
		if r.Node == n.Name() {
			continue
		}
		p := &peer{DirectReturn: *d, name: r.Node, alive: r.State == cluster.Alive}
		out.byName[p.name] = p
		for _, a := range d.Addresses {
			if other := out.byAddress[a]; other == nil || !other.alive {
				out.byAddress[a] = p
			}
		}
	}
	if len(out.byName) == 0 {
		return out
	}
	directors := gossip.DirectorRecord.All(n)
	for _, r := range gossip.AgentRecord.Raw(n) {
		p := out.byName[r.Node]
		if p == nil || len(p.Servers) == 0 {
			continue
		}
		a, _ := gossip.AgentRecord.Decode(n, &r)
		for _, d := range directors {
			for _, pool := range a.AllPools() {
				p.vips = append(p.vips, d.Pools[pool]...)
			}
		}
	}
	return out
}

// owns reports whether a node has published an address as its own.
func (all *peers) owns(node string, a netip.Addr) bool {
	p := all.byName[node]
	return p != nil && slices.Contains(p.Addresses, a)
}

// requested returns the servers of all distributors.
func (all *peers) requested() (servers []netip.Addr) {
	for _, p := range all.byName {
		if p.alive {
			servers = append(servers, p.Servers...)
		}
	}
	return servers
}
