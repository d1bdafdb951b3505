package director

import (
	"fmt"
	"net/netip"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/impact"
	"github.com/drover-lb/drover/controller/director/internal/reroute"
	"github.com/drover-lb/drover/internal/problem"
)

// tunnels returns what agents need to accept the tunnels of s, and those that are still in use; nil if there are none.
func (d *Director) tunnels(s *spec.Spec) *gossip.Tunnels {
	applied, changes := d.Controller.Paths()
	out, servers := reroute.Tunnels(s, applied, changes)
	if len(out.Pools) == 0 && len(servers) == 0 {
		d.reportOmittedSources(nil)
		return nil
	}
	// Members need their devices before their VIPs are ready, so all of them count.
	d.Members.mu.Lock()
	for _, m := range d.Members.ready {
		if out.Pools[m.Pool] != nil {
			servers = append(servers, m.Address)
		}
	}
	d.Members.mu.Unlock()
	sources := reroute.TunnelSources(servers, s.VIPs)
	out.Sources, out.MTU = sources.Addrs, sources.MTU
	d.reportOmittedSources(sources.Omitted)
	return &out
}

// reportOmittedSources reports source addresses of tunnels that agents do not learn.
func (c *Cluster) reportOmittedSources(omitted []netip.Addr) {
	var problems []problem.Problem
	if len(omitted) > 0 {
		problems = append(problems, problem.TunnelSources.New(problem.Details{
			Text:  fmt.Sprintf("real servers reject the tunnels of %s from %v", c.Settings.Name, omitted),
			Cause: fmt.Sprintf("a director announces at most %d source addresses of each family", reroute.MaxTunnelSources),
			Fix:   "give its IPv4 routes to the servers one src, and remove unused IPv6 addresses from their interfaces"}))
	}
	if err := gossip.Report(c.Node, "tunnel-sources", problems...); err != nil {
		c.log.Warn("failed to report the source addresses of tunnels that exceed the limit", "error", err)
	}
}

// syncConflicts returns the results of [spec.File.SyncConflicts] as they will be when the members of pools have added the VIPs of f.
func (m *Members) syncConflicts(f *spec.File) []string {
	full := *f
	full.Spec = f.Spec.Expand(impact.WithVIPs(m.all(), &f.Spec))
	return full.SyncConflicts()
}
