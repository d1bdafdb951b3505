package director

import (
	"net/netip"
	"slices"
	"time"
)

// fencedHosts returns the addresses of the directors that still announce a group which this one has just taken over. If they hang, their
// fences block its VIPs until those have expired, also for a real server on the same host.
func (d *Director) fencedHosts() map[netip.Addr]bool {
	out := make(map[netip.Addr]bool)
	for _, group := range d.Roles.Active() {
		if _, since, _ := d.Roles.Of(group); time.Since(since) > d.store.Own().Director.FenceHold() {
			continue
		}
		for r, x := range d.peers.Announcements {
			if m, ok := d.Node.Member(r.Node); ok && r.Node != d.Settings.Name && slices.Contains(x.Active, group) {
				out[m.Address.Addr()] = true
			}
		}
	}
	return out
}
