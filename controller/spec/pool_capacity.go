package spec

import (
	"slices"

	"github.com/drover-lb/drover/distributor/config"
)

// PoolCapacity describes the real servers of a pool of distributors that are meant to get requests.
type PoolCapacity struct {
	Name       string
	MinServers int
	Servers    []string // names of the real servers that are not drained and have a weight; a host name counts as one server
}

// Capacities returns the pools of a specification that was read from a document, including their members.
func (d *Distribution) Capacities(members []Member) []PoolCapacity {
	var list []config.Member
	for i, m := range members {
		if i > 0 && members[i-1].Name == m.Name { // its address in the other family
			continue
		}
		x := config.Member{Name: m.Name, Pool: m.Pool, Address: m.Address, Weight: int(m.Weight)}
		if m.Drain.On {
			x.Weight = 0
		}
		list = append(list, x)
	}
	var out []PoolCapacity
	for _, p := range (&config.File{Pools: d.pools, Drained: d.Drained}).WithMembers(list).Pools {
		c := PoolCapacity{Name: p.Name, MinServers: p.MinServers}
		for i := range p.Names {
			p.Servers = append(p.Servers, p.Names[i].Server)
		}
		for i := range p.Servers {
			if s := &p.Servers[i]; s.Weight > 0 && !slices.Contains(d.Drained, s.Name) {
				c.Servers = append(c.Servers, s.Name)
			}
		}
		out = append(out, c)
	}
	return out
}
