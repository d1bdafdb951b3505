package agent

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/realserver/tunnel"
)

// tunnels returns the tunnels that this host must accept according to the directors. Like the VIPs, it includes those of all directors, so
// that a device exists before a director sends its first packet. pending is the value for [agentconf.Config].PendingTunnels. more has the
// tunnels that do not belong to its pools.
func (m *member) tunnels(c *agentconf.Config, more []gossip.Tunnel) (_ *agentconf.Tunnels, pending []netip.Addr) {
	announced := []gossip.Tunnels{{Pools: map[string][]gossip.Tunnel{c.Pool: more}}}
	for r, d := range gossip.DirectorRecord.All(m.node) {
		if d.Tunnels == nil || !m.isDirector(r.Node) && r.State != cluster.Alive {
			continue
		}
		if r.State == cluster.Left { // it may return, but its specification is outdated
			d.Tunnels.Pools = nil
		}
		if r.State == cluster.Alive {
			pending = append(pending, d.Tunnels.Pending...)
		}
		announced = append(announced, *d.Tunnels)
	}
	if m.tunnelSources == nil { // a director may have restarted together with this agent
		m.tunnelSources = make(tunnelSources)
		for _, a := range tunnel.Sources() {
			m.tunnelSources[a] = tunnelSource{}
		}
	}
	announced = append(announced, m.tunnelSources.update(announced, func() { wakeup.Signal(m.changed) })...)
	for _, d := range m.knownDirectors(nil) { // as for those in the file
		announced = append(announced, gossip.Tunnels{Sources: []netip.Addr{d.Address.Addr()}})
	}
	slices.SortFunc(pending, netip.Addr.Compare)
	out := tunnelsOf(c, m.second(), announced)
	var problems []problem.Problem
	if slices.ContainsFunc(out.List, func(t agentconf.Tunnel) bool { return len(t.Directors) == agentconf.MaxDirectors }) {
		problems = append(problems, problem.TunnelSources.New(problem.Details{
			Text: fmt.Sprintf("agents have reached their limit of %d tunnel sources, and reject further ones", agentconf.MaxDirectors),
			Fix:  "give the routes of each director to the servers one src"}))
	}
	m.report("tunnel-sources", problems...)
	return out, slices.Compact(pending)
}

// tunnelsOf combines the announcements of directors with the file of a host. second is its address in the other family, if it has one.
func tunnelsOf(c *agentconf.Config, second netip.Addr, announced []gossip.Tunnels) *agentconf.Tunnels {
	sources := directorAddresses(c) // in case a director takes over before its announcement arrives
	mtu := 0
	for _, t := range announced {
		sources = append(sources, t.Sources...)
		mtu = min(cmp.Or(mtu, t.MTU), cmp.Or(t.MTU, mtu))
	}
	slices.SortFunc(sources, netip.Addr.Compare)
	sources = slices.DeleteFunc(slices.Compact(sources), func(a netip.Addr) bool { return !a.IsGlobalUnicast() })
	first6 := len(sources)
	if i := slices.IndexFunc(sources, netip.Addr.Is6); i >= 0 {
		first6 = i
	}
	limit := func(list []netip.Addr) []netip.Addr { return list[:min(len(list), agentconf.MaxDirectors)] }
	sources = slices.Concat(limit(sources[:first6]), limit(sources[first6:]))
	out := c.Tunnel.Of(c.VIPs, sources)
	out.MTU = cmp.Or(c.Tunnel.MTU, mtu, agentconf.DefaultTunnelMTU)
	var all []gossip.Tunnel
	for _, t := range announced {
		all = append(all, poolTunnels(&t, c)...)
	}
	slices.SortFunc(all, func(a, b gossip.Tunnel) int {
		return cmp.Or(a.VIP.Compare(b.VIP), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Port, b.Port), cmp.Compare(a.Checksum, b.Checksum))
	})
	for _, t := range slices.Compact(all) {
		outer4 := c.Address.Is4()
		if second.IsValid() {
			outer4 = t.VIP.Is4()
		}
		out.List = append(out.List, agentconf.Tunnel{
			Encapsulation: agentconf.Encapsulation{Type: t.Type, Port: t.Port, Checksum: t.Checksum},
			VIP:           t.VIP,
			Directors:     slices.DeleteFunc(slices.Clone(sources), func(a netip.Addr) bool { return a.Is4() != outer4 }),
		})
	}
	return out
}

// directorAddresses returns the addresses of the directors in the file.
func directorAddresses(c *agentconf.Config) (out []netip.Addr) {
	if c.Cluster == nil {
		return nil
	}
	for _, v := range c.Cluster.Voters {
		if v.Director {
			out = append(out, v.Address.Addr())
		}
	}
	return out
}

// second returns the address of this host in the other family; invalid if it has none, or its pool does not need one.
func (m *member) second() netip.Addr {
	if a := m.secondAddress.Load(); a != nil {
		return *a
	}
	return netip.Addr{}
}

// findSecondAddress updates the result of second for the VIPs of the pool.
func (m *member) findSecondAddress(c *agentconf.Config, vips []netip.Addr) {
	a := c.SecondAddress
	if !a.IsValid() && c.Learn && slices.ContainsFunc(vips, func(vip netip.Addr) bool { return vip.Is4() != c.Address.Is4() }) {
		addrs, err := hostaddr.Details(nil)
		if err != nil {
			m.log.Warn("failed to list the addresses of this host", "error", err)
			return
		}
		a = secondAddress(addrs, c.Address, m.second(), vips)
	}
	if a != m.second() {
		m.log.Info("updated the address of this host in the other address family", "address", a)
		m.secondAddress.Store(&a)
	}
}

// secondAddress returns a stable address of the other family on the interface that has first. It keeps current while that exists.
func secondAddress(addrs []netlink.Addr, first, current netip.Addr, vips []netip.Addr) (best netip.Addr) {
	of := func(x netlink.Addr) netip.Addr {
		a, _ := netip.AddrFromSlice(x.IP)
		return a.Unmap()
	}
	i := slices.IndexFunc(addrs, func(x netlink.Addr) bool { return of(x) == first })
	const unstable = unix.IFA_F_TEMPORARY | unix.IFA_F_DEPRECATED | unix.IFA_F_TENTATIVE | unix.IFA_F_DADFAILED
	for _, x := range addrs {
		switch a := of(x); {
		case i < 0, x.LinkIndex != addrs[i].LinkIndex, a.Is4() == first.Is4(), !a.IsGlobalUnicast(), slices.Contains(vips, a):
		case a == current:
			return a
		case x.Flags&unstable == 0 && (!best.IsValid() || a.Less(best)):
			best = a
		}
	}
	return best
}
