package realserver

import (
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/realserver/local"
)

// switchGrace is the time that directors have to switch to a tunnel that replaces another one in the file.
const switchGrace = time.Minute

// formerTunnel is a tunnel that a reload has removed from the file, and that connections may still use.
type formerTunnel struct {
	Tunnel
	until time.Time // directors may start new connections through it before then
	// open has the VIP's connections from that time that have not ended, as client and local address; nil before.
	open map[[2]netip.AddrPort]bool
}

// formerTunnels keeps the tunnels of an earlier file. For the members of pools, the directors do that.
type formerTunnels struct {
	last []Tunnel // of the file
	kept []formerTunnel
}

// addTo returns t, the tunnels of c, with the former ones that are still needed. connections lists the TCP connections to VIPs.
func (f *formerTunnels) addTo(t *Tunnels, c *Config, connections func([]netip.Addr) ([]local.Connection, error), now time.Time) *Tunnels {
	for _, x := range f.last {
		if !slices.ContainsFunc(t.List, x.sameAs) {
			k := formerTunnel{Tunnel: x, until: now}
			if len(t.List) > 0 {
				k.until = now.Add(switchGrace)
			}
			f.kept = append(f.kept, k)
		}
	}
	f.last = t.List
	f.kept = slices.DeleteFunc(f.kept, func(k formerTunnel) bool {
		replaces := func(x Tunnel) bool { return x.sameAs(k.Tunnel) || x.Type == "gre" && k.Type == "gre" } // a host has one kind of GRE
		return !slices.Contains(c.VIPs, k.VIP) || slices.ContainsFunc(t.List, replaces)
	})
	if len(f.kept) == 0 {
		return t
	}
	if list, err := connections(c.VIPs); err == nil { // otherwise the tunnels stay until the next pass
		f.expire(list, now)
	}
	out := &Tunnels{List: slices.Clone(t.List), MTU: t.MTU}
	for _, k := range f.kept {
		if len(t.List) > 0 { // a director that was removed loses its access at once
			k.Directors = t.List[0].Directors
		}
		out.List = append(out.List, k.Tunnel)
	}
	return out
}

// expire removes the tunnels whose connections have ended.
func (f *formerTunnels) expire(list []local.Connection, now time.Time) {
	for i := range f.kept {
		k := &f.kept[i]
		if now.Before(k.until) {
			continue
		}
		open := make(map[[2]netip.AddrPort]bool)
		for j := range list {
			c := &list[j]
			if id := [2]netip.AddrPort{c.Client, c.Local}; c.Live() && c.Local.Addr() == k.VIP && (k.open == nil || k.open[id]) {
				open[id] = true
			}
		}
		k.open = open
	}
	f.kept = slices.DeleteFunc(f.kept, func(k formerTunnel) bool { return k.open != nil && len(k.open) == 0 })
}

// sameAs reports whether both carry the same VIP with the same encapsulation.
func (t Tunnel) sameAs(o Tunnel) bool { return t.Encapsulation == o.Encapsulation && t.VIP == o.VIP }

// tunnelsInUse returns the tunnels of the configuration, and the former ones that connections may use; nil if they are not known yet.
func (a *Agent) tunnelsInUse() *Tunnels {
	if a.cfg.Tunnels == nil || a.cfg.Learn || a.opts.Connections == nil {
		return a.cfg.Tunnels
	}
	return a.former.addTo(a.cfg.Tunnels, a.cfg, a.opts.Connections, time.Now())
}
