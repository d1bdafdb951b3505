package spec

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// PoolCapacity describes the real servers of a pool of distributors that are meant to get requests.
type PoolCapacity struct {
	Name       string
	MinServers int
	Checked    bool
	// Servers has the names of the real servers that are not drained and have a weight, by an opaque key for
	// the endpoint. A host name counts as one server.
	Servers map[string]string
	// Idle has the keys of the others.
	Idle []string
}

// Lists reports whether a pool lists a real server with a name.
func (d *Distribution) Lists(name string) bool {
	return slices.ContainsFunc(d.pools, func(p distconf.Pool) bool {
		return slices.ContainsFunc(p.Servers, func(s distconf.Server) bool { return s.Name == name }) ||
			slices.ContainsFunc(p.Names, func(n distconf.NamedServer) bool { return n.Name == name })
	})
}

// Capacities returns the pools of a specification that was read from a document, including their members.
func (d *Distribution) Capacities(members []Member) []PoolCapacity {
	var list []distconf.Member
	for i, m := range members {
		if i > 0 && members[i-1].Name == m.Name && members[i-1].Pool == m.Pool { // its address in the other family
			continue
		}
		if m.Remembered { // distributors do not know it
			continue
		}
		x := distconf.Member{Name: m.Name, Pool: m.Pool, Address: m.Address, Weight: int(m.Weight)}
		if m.Drain.On {
			x.Weight = 0
		}
		list = append(list, x)
	}
	var out []PoolCapacity
	for _, p := range (&distconf.File{Pools: d.pools, Drained: d.Drained}).WithMembers(list).Pools {
		c := PoolCapacity{Name: p.Name, MinServers: p.MinServers, Checked: len(p.Checks) > 0, Servers: make(map[string]string)}
		for i := range p.Names {
			s := p.Names[i].Server
			s.Host = p.Names[i].Host
			p.Servers = append(p.Servers, s)
		}
		for i := range p.Servers {
			s := &p.Servers[i]
			endpoint := fmt.Sprintf("%s%s%s:%d", s.Host, s.Socket, s.Address.Addr(), s.Address.Port())
			if s.Weight > 0 && !slices.Contains(d.Drained, s.Name) {
				c.Servers[endpoint] = s.Name
			} else {
				c.Idle = append(c.Idle, endpoint)
			}
		}
		out = append(out, c)
	}
	return out
}
