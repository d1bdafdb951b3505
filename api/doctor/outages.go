package doctor

import (
	"context"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/firewall"
)

// Outage is a finding that keeps clients from being served through this host.
type Outage struct {
	Finding
	VIP netip.Addr // invalid if it is not limited to one
	// Certain is set unless the effect depends on where the clients are, or on their connections.
	Certain bool
	// Routed is set if it only affects clients behind a router.
	Routed bool
}

// Watcher examines this host for a daemon that does so regularly. It only reads what its findings depend on, so that large tables of the
// kernel cost little. The zero value is ready for use. It is not safe for concurrent use.
type Watcher struct{ firewall firewallWatch }

// Outages examines the interfaces, the firewall and the kernel settings of this host. It sends no packets. f must only have Director, or
// RealServer and Tunnels, whose values must not be modified later.
func (w *Watcher) Outages(ctx context.Context, f *Facts) []Outage {
	f.run(ctx, reader{"the interfaces", readLinks})
	f.run(ctx, reader{"settings of the kernel", readSettings(watchedSettingKeys(f.vipLinks()))},
		reader{"the interfaces", readLRO(f.forwardingLinks())})
	for _, suspect := range rpFilter(f) {
		f.run(ctx, reader{"the routes", readRouted(suspect.link)})
	}
	if f.Director == nil && len(f.Tunnels) == 0 {
		return f.outagesWith(nil)
	}
	return f.outagesWith(w.firewall.findings(ctx, f))
}

// vipLinks returns the interfaces on which packets for VIPs arrive.
func (f *Facts) vipLinks() (out []Link) {
	names := make(map[string]bool)
	for _, v := range append(f.directorVIPs(), f.realServerVIPs()...) {
		names[v.link] = true
	}
	for i := range f.Links {
		if names[f.Links[i].Name] {
			out = append(out, f.Links[i])
		}
	}
	return out
}

// outagesWith returns the outages, given the result of firewallFindings.
func (f *Facts) outagesWith(firewall map[string][]Finding) (out []Outage) {
	for _, k := range kinds {
		found := firewall[k.ID]
		if k.effect == watched {
			found = k.find(f)
		}
		for _, x := range found {
			repeated := x.vip.IsValid() && slices.ContainsFunc(out, func(o Outage) bool { return o.VIP == x.vip })
			if x.HurtsClients && !repeated {
				out = append(out, Outage{Finding: x, VIP: x.vip, Certain: x.certain, Routed: x.routed})
			}
		}
	}
	return out
}

// expectedAtFloatingVIPs returns packets for the VIPs without services: to any port, unless UDP gets through, and to those ports whose
// program a tracker watches with await_close.
func (f *Facts) expectedAtFloatingVIPs() (out []expected) {
	if f.Director == nil {
		return nil
	}
	served := make(map[netip.Addr]bool)
	for _, s := range f.services() {
		served[s.VIP()] = served[s.VIP()] || len(portsOf(s)) > 0
	}
	for _, v := range f.directorVIPs() {
		a := v.prefix.Addr()
		if served[a] {
			continue
		}
		x := expected{Packet: firewall.Packet{Link: v.link, Protocol: "udp", To: a, State: "new"}, harm: "clients cannot reach " + a.String()}
		closed := firewall.DroppingChain(f.Firewall, x.Packet) != nil
		x.Protocol = "tcp"
		if closed {
			out = append(out, x)
		}
		for _, port := range f.trackedPorts(a) {
			x.Port = port
			out = append(out, x)
		}
	}
	return out
}

// trackedPorts returns the local ports that trackers of a VIP's group watch with await_close.
func (f *Facts) trackedPorts(vip netip.Addr) (ports []uint16) {
	if f.Director.Cluster == nil || len(f.Director.Cluster.Trackers) == 0 {
		return nil
	}
	vips := f.Director.Spec.VIPs
	i := slices.IndexFunc(vips, func(v spec.VIP) bool { return v.Prefix.Addr() == vip })
	if i < 0 {
		return nil
	}
	for j := range f.Director.Cluster.Trackers {
		if t := &f.Director.Cluster.Trackers[j]; t.AwaitClose && t.Target.Addr().IsLoopback() && t.AppliesTo(vips[i].Group) {
			ports = append(ports, t.Target.Port())
		}
	}
	return ports
}
