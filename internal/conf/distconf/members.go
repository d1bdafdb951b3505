package distconf

import (
	"cmp"
	"net/netip"
	"slices"
)

// Member is a real server that the cluster lists as a member of a pool.
type Member struct {
	Name    string // node name
	Pool    string
	Address netip.Addr
	Weight  int
	// Out are the ports on which it gets no new requests; 0: all ports.
	Out []uint16
	// Held are the ports on which a director holds it down although it passes its checks.
	Held []uint16
	// Stopping is set if its agent has requested a drain.
	Stopping bool
}

// Reserve describes a member that only serves if its pool has too few servers. It is zero for other servers.
type Reserve struct {
	Weight   int  // while it serves
	Stopping bool // its agent has requested a drain; otherwise it is held down
}

// WithMembers returns f with the members added to the real servers of their pools. If the file lists a real server with the same address,
// its settings are kept, but it follows the drain of the agent. The order of members does not matter.
func (f *File) WithMembers(members []Member) *File {
	out := *f
	out.Pools = slices.Clone(f.Pools)
	members = slices.SortedFunc(slices.Values(members), func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	for i := range out.Pools {
		p := &out.Pools[i]
		p.Servers = slices.Clone(p.Servers)
		for j := range p.Servers {
			if slices.Contains(f.Drained, p.Servers[j].Name) {
				p.Servers[j].Weight = 0
			}
		}
		if p.Port == 0 {
			continue
		}
		addresses, names := make(map[netip.Addr]bool), make(map[string]bool) // of p.Servers
		for j := range p.Servers {
			addresses[p.Servers[j].Address.Addr()], names[p.Servers[j].Name] = true, true
		}
		for _, m := range members {
			if m.Pool == p.Name && m.Stopping {
				stopListed(p.Servers[:len(f.Pools[i].Servers)], m.Address)
			}
			at := netip.AddrPortFrom(m.Address, p.Port)
			if m.Pool != p.Name || addresses[m.Address] || len(p.Servers) == maxServers {
				continue
			}
			s := Server{Name: m.Name, Address: at, Weight: m.Weight, MaxConnections: p.MaxConnections}
			if names[s.Name] {
				s.Name = at.String()
			}
			addresses[m.Address], names[s.Name] = true, true
			s.ReportedDown = slices.Contains(m.Out, p.Port)
			if slices.Contains(m.Out, 0) || s.ReportedDown || slices.Contains(f.Drained, m.Name) {
				s.Weight = 0
			}
			if held := slices.Contains(m.Held, p.Port); s.Weight > 0 && (held || m.Stopping) {
				s.Reserve, s.Weight, s.ReportedDown = Reserve{Weight: s.Weight, Stopping: m.Stopping}, 0, held
			}
			p.Servers = append(p.Servers, s)
		}
	}
	return &out
}

// stopListed applies the drain of an agent to the listed servers at its address.
func stopListed(servers []Server, address netip.Addr) {
	for i := range servers {
		if s := &servers[i]; s.Address.Addr() == address && s.Weight > 0 {
			s.Reserve, s.Weight = Reserve{Weight: s.Weight, Stopping: true}, 0
		}
	}
}
