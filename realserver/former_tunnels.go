package realserver

import (
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/host/flowset"
	"github.com/drover-lb/drover/realserver/listening"
)

// switchGrace is the time that directors have to switch to a tunnel that replaces another one in the file.
const switchGrace = time.Minute

// formerTunnel is a tunnel that a reload has removed from the file, and that connections may still use.
type formerTunnel struct {
	agentconf.Tunnel
	until time.Time // directors may start new connections through it before then
	// open has the VIP's connections from that time that have not ended; nil before.
	open flowset.Set
}

// formerTunnels keeps the tunnels of an earlier file. For the members of pools, the directors do that.
type formerTunnels struct {
	last []agentconf.Tunnel // of the file
	kept []formerTunnel
}

// connectionLister calls f for the TCP connections to VIPs.
type connectionLister = func(vips []netip.Addr, f func(listening.Connection)) error

// addTo returns t, the tunnels of c, with the former ones that are still needed.
func (f *formerTunnels) addTo(t *agentconf.Tunnels, c *agentconf.Config, connections connectionLister, now time.Time) *agentconf.Tunnels {
	for _, x := range f.last {
		if !slices.ContainsFunc(t.List, func(y agentconf.Tunnel) bool { return sameTunnel(x, y) }) {
			k := formerTunnel{Tunnel: x, until: now}
			if len(t.List) > 0 {
				k.until = now.Add(switchGrace)
			}
			f.kept = append(f.kept, k)
		}
	}
	f.last = t.List
	f.kept = slices.DeleteFunc(f.kept, func(k formerTunnel) bool {
		replaces := func(x agentconf.Tunnel) bool {
			return sameTunnel(x, k.Tunnel) || (x.Type == "gre" && k.Type == "gre") // a host has one kind of GRE
		}
		return !slices.Contains(c.VIPs, k.VIP) || slices.ContainsFunc(t.List, replaces)
	})
	if len(f.kept) == 0 {
		return t
	}
	f.expire(c.VIPs, connections, now)
	out := &agentconf.Tunnels{List: slices.Clone(t.List), MTU: t.MTU}
	for _, k := range f.kept {
		if len(t.List) > 0 { // a director that was removed loses its access at once
			k.Directors = t.List[0].Directors
		}
		out.List = append(out.List, k.Tunnel)
	}
	return out
}

// expire removes the tunnels whose connections have ended.
func (f *formerTunnels) expire(vips []netip.Addr, connections connectionLister, now time.Time) {
	open := make(map[*formerTunnel]flowset.Set)
	for i := range f.kept {
		if k := &f.kept[i]; !now.Before(k.until) {
			open[k] = flowset.Set{}
		}
	}
	err := connections(vips, func(c listening.Connection) {
		for k, set := range open {
			if c.Live() && c.Local.Addr() == k.VIP && (k.open == nil || k.open.Has(c.Client, c.Local)) {
				set.Add(c.Client, c.Local)
			}
		}
	})
	if err != nil {
		return // the tunnels stay until the next pass
	}
	for k, set := range open {
		k.open = set
	}
	f.kept = slices.DeleteFunc(f.kept, func(k formerTunnel) bool { return k.open != nil && len(k.open) == 0 })
}

// tunnelsInUse returns the tunnels of the configuration, and the former ones that connections may use; nil if they are not known yet.
func (a *Agent) tunnelsInUse() *agentconf.Tunnels {
	if a.cfg.Tunnels == nil || a.cfg.Learn || a.opts.EachConnection == nil {
		return a.cfg.Tunnels
	}
	return a.former.addTo(a.cfg.Tunnels, a.cfg, a.opts.EachConnection, time.Now())
}

// sameTunnel reports whether both carry the same VIP with the same encapsulation.
func sameTunnel(a, b agentconf.Tunnel) bool {
	return a.Encapsulation == b.Encapsulation && a.VIP == b.VIP
}
