package director

import (
	"slices"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/director/internal/reroute"
	"github.com/drover-lb/drover/internal/gossip"
)

// tunnels returns what agents need to accept the tunnels of s, and those that are still in use; nil if there are none.
func (d *Director) tunnels(s *spec.Spec) *gossip.Tunnels {
	applied, changes := d.Controller.Paths()
	out, servers := reroute.Tunnels(s, applied, changes)
	if len(out.Pools) == 0 && len(servers) == 0 {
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
	out.Sources, out.MTU = reroute.TunnelSources(servers, s.VIPs)
	return &out
}

// syncConflicts returns the results of [spec.File.SyncConflicts] as they will be when the members of pools have added the VIPs of f.
func (m *Members) syncConflicts(f *spec.File) []string {
	pools := f.Spec.Pools()
	m.mu.Lock()
	members := slices.Clone(m.ready)
	m.mu.Unlock()
	for i := range members {
		members[i].VIPs = pools[members[i].Pool]
	}
	full := *f
	full.Spec = f.Spec.Expand(members)
	return full.SyncConflicts()
}
