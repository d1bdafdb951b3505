package director

import (
	"net/netip"
	"slices"
	"time"
)

// restartTime is ample for a service manager to replace a hung director. A host whose director stays away for longer may have rebooted
// without it.
const restartTime = time.Minute

// fencedHosts returns the addresses of the directors that still announce a group which this one has just taken over. If they hang, their
// fences block its VIPs until those have expired, also for a real server on the same host. After that, their IPVS tables balance the
// clients of that server a second time.
func (c *Cluster) fencedHosts() map[netip.Addr]bool {
	out := make(map[netip.Addr]bool)
	for _, group := range c.roles.Active() {
		if _, since, _ := c.roles.Of(group); time.Since(since) > c.store.Own().Director.FenceHold()+restartTime {
			continue
		}
		for r, x := range c.peers.Announcements {
			if m, ok := c.Node.Member(r.Node); ok && r.Node != c.Settings.Name && slices.Contains(x.Active, group) {
				out[m.Address.Addr()] = true
			}
		}
	}
	return out
}
