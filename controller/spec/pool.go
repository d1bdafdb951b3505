package spec

import (
	"net/netip"
	"slices"
	"strings"
)

// Member is a real server that has announced itself as a member of a pool. A host with IPv4 and IPv6 is two members with one name.
type Member struct {
	Name    string // of the node
	Pool    string
	Address netip.Addr
	Weight  uint32
	Drain   Drain // as requested by the member; the service defines how it ends
	// VIPs are the VIPs that the member has and for which it is proven not to answer ARP requests.
	VIPs []netip.Addr
}

// Pools returns the sorted VIPs that the members of each pool must have.
func (s *Spec) Pools() map[string][]netip.Addr {
	pools := make(map[string][]netip.Addr)
	for i := range s.Services {
		if p := s.Services[i].Pool; p != "" && !slices.Contains(pools[p], s.Services[i].VIP()) {
			pools[p] = append(pools[p], s.Services[i].VIP())
		}
	}
	for _, vips := range pools {
		slices.SortFunc(vips, netip.Addr.Compare)
	}
	return pools
}

// PoolServices returns the services of each pool that have checks, by the text of their keys: the agents of the members monitor them too.
func (s *Spec) PoolServices() map[string][]string {
	pools := make(map[string][]string)
	for i := range s.Services {
		if p := s.Services[i].Pool; p != "" && len(s.Services[i].Checks) > 0 {
			pools[p] = append(pools[p], s.Services[i].ListenerKey())
		}
	}
	return pools
}

// WithMembers returns s with the members of pools added to the real servers of their services. A member that lacks the VIP of a service is
// not added, because its packets would be lost. A real server in the specification with the same address takes precedence. The order of
// members is irrelevant.
func (s *Spec) WithMembers(members []Member) Spec {
	out := s.Expand(members)
	return out.Clone()
}

// Expand is like [Spec.WithMembers], but copies only the services with a pool. The rest is shared with s, and must not be modified.
func (s *Spec) Expand(members []Member) Spec {
	out := *s
	if !s.hasPools() {
		return out
	}
	out.Services = slices.Clone(s.Services)
	members = slices.SortedFunc(slices.Values(members), func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	for i := range out.Services {
		svc := &out.Services[i]
		if svc.Pool == "" {
			continue
		}
		svc.Checks, svc.RealServers = slices.Clone(svc.Checks), slices.Clone(svc.RealServers)
		svc.addTunnelCheck()
		names := make(map[string]bool, len(svc.RealServers))
		addrs := make(map[netip.Addr]bool, len(svc.RealServers))
		for j := range svc.RealServers {
			names[svc.RealServers[j].Name] = true
			addrs[svc.RealServers[j].Addr] = true
		}
		for _, m := range members {
			to, usable := svc.memberDestination(&m, members)
			if m.Pool != svc.Pool || !usable || addrs[to.Addr] || !slices.Contains(m.VIPs, svc.VIP()) {
				continue
			}
			addrs[to.Addr] = true
			d := RealServer{Name: m.Name, Destination: to}
			if names[d.Name] {
				d.Name = to.Addr.String()
			}
			names[d.Name] = true
			d.Weight = m.Weight
			if d.Drain = m.Drain; d.Drain.On {
				d.Drain.Remove, d.Drain.Settle = svc.Drain.Remove, svc.Drain.Settle
			}
			svc.RealServers = append(svc.RealServers, d)
		}
	}
	return out
}

func (s *Spec) hasPools() bool {
	for i := range s.Services {
		if s.Services[i].Pool != "" {
			return true
		}
	}
	return false
}
