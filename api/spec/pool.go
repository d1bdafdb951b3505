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
	// Remembered is set if the director only knows the member from before its restart. It then only joins services with a check through
	// the VIP, which it must pass first.
	Remembered bool
}

// Pools returns the sorted VIPs that the members of each pool must have.
func (s *Spec) Pools() map[string][]netip.Addr {
	pools := make(map[string][]netip.Addr)
	for i := range s.Services {
		for _, p := range s.Services[i].PoolNames() {
			pools[p] = append(pools[p], s.Services[i].VIP())
		}
	}
	for p, vips := range pools {
		slices.SortFunc(vips, netip.Addr.Compare)
		pools[p] = slices.Compact(vips)
	}
	return pools
}

// PoolServices returns the services of each pool that have checks, by the text of their keys: the agents of the members monitor them too.
func (s *Spec) PoolServices() map[string][]string { return s.poolServices(true) }

// UncheckedPoolServices is like [Spec.PoolServices] for the services without checks.
func (s *Spec) UncheckedPoolServices() map[string][]string { return s.poolServices(false) }

func (s *Spec) poolServices(checked bool) map[string][]string {
	pools := make(map[string][]string)
	for i := range s.Services {
		if (len(s.Services[i].Checks) > 0) != checked {
			continue
		}
		for _, p := range s.Services[i].PoolNames() {
			pools[p] = append(pools[p], s.Services[i].ListenerKey())
		}
	}
	return pools
}

// WithMembers returns s with the members of pools added to the real servers of their services. A member that lacks the VIP of a service is
// not added, because its packets would be lost. A real server in the specification with the same address takes precedence, but follows
// the drains of the member. The order of members is irrelevant.
func (s *Spec) WithMembers(members []Member) Spec {
	out := s.Expand(members)
	return out.Clone()
}

// Expand is like [Spec.WithMembers], but copies only the services with a pool. The rest is shared with s, and must not be modified.
func (s *Spec) Expand(members []Member) Spec { return s.ExpandClosed(members, nil) }

// ExpandClosed is like [Spec.Expand], and sets [RealServer].Closed in services without checks. closed has the listener keys of those on
// which a member no longer listens, by its name.
func (s *Spec) ExpandClosed(members []Member, closed map[string][]string) Spec {
	out := *s
	if !s.hasPools() {
		return out
	}
	out.Services = slices.Clone(s.Services)
	members = slices.SortedFunc(slices.Values(members), func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	for i := range members {
		if m := &members[i]; !slices.IsSortedFunc(m.VIPs, netip.Addr.Compare) {
			m.VIPs = slices.SortedFunc(slices.Values(m.VIPs), netip.Addr.Compare)
		}
	}
	for i := range out.Services {
		if svc := &out.Services[i]; svc.Pool != "" {
			svc.addMembers(members, closed)
		}
	}
	return out
}

// addMembers adds the members of its pools to s, without modifying the lists that it shares. Their VIPs must be sorted.
func (s *Service) addMembers(members []Member, closedBy map[string][]string) {
	s.Checks, s.RealServers = slices.Clone(s.Checks), slices.Clone(s.RealServers)
	unchecked := len(s.Checks) == 0
	s.addTunnelCheck()
	listed, verifies := len(s.RealServers), s.checksVIP()
	names := make(map[string]bool, listed)
	indexes := make(map[netip.Addr]int, listed)
	for j := range s.RealServers {
		names[s.RealServers[j].Name] = true
		indexes[s.RealServers[j].Addr] = j
	}
	settings := s.membersByName()
	var numbers map[string]uint8
	if len(s.Shares) > 0 {
		numbers = s.assignPools(members)
	}
	for _, m := range members {
		if !s.HasPool(m.Pool) {
			continue
		}
		to, usable := s.memberDestination(&m, members)
		if !usable {
			continue
		}
		own := settings[m.Name]
		j, taken := indexes[to.Addr]
		closed := unchecked && len(closedBy[m.Name]) > 0 && slices.Contains(closedBy[m.Name], s.ListenerKey())
		if taken && j < listed && !s.RealServers[j].Drain.On {
			s.RealServers[j].Closed = closed
			s.RealServers[j].Drain = s.drainOf(&m, own.Drain)
		}
		_, ready := slices.BinarySearchFunc(m.VIPs, s.VIP(), netip.Addr.Compare)
		if taken || !ready || m.Remembered && !verifies {
			continue
		}
		indexes[to.Addr] = len(s.RealServers)
		d := RealServer{Name: m.Name, Destination: to, Drain: s.drainOf(&m, own.Drain), Remembered: m.Remembered, Closed: closed,
			Backup: own.Backup, PoolNumber: numbers[m.Name]}
		if names[d.Name] {
			d.Name = to.Addr.String()
		}
		names[d.Name] = true
		d.Weight, d.Upper, d.Lower = own.EffectiveWeight(m.Weight), own.Upper, own.Lower
		if share, ok := s.ShareOf(&d); ok && share.Percent == 0 {
			d.Weight, d.ZeroShare = 0, d.Weight > 0
		}
		s.RealServers = append(s.RealServers, d)
	}
}

// drainOf returns the drain of a member in s. d, the operator's drain, takes precedence over the agent's.
func (s *Service) drainOf(m *Member, d Drain) Drain {
	if !d.On && m.Drain.On {
		d = m.Drain
		d.ByAgent, d.Remove, d.Settle = true, s.Drain.Remove, s.Drain.Settle
	}
	return d
}

// checksVIP reports whether a check of s only passes if the server has the VIP.
func (s *Service) checksVIP() bool {
	return slices.ContainsFunc(s.Checks, func(c Check) bool { return c.Path == PathVIP && !c.ReplyOptional })
}

func (s *Spec) hasPools() bool {
	for i := range s.Services {
		if s.Services[i].Pool != "" {
			return true
		}
	}
	return false
}
