package director

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/problem"
)

// vips ensures that neighbours send packets for leased VIPs to this director and not to another host.
type vips struct {
	events      events
	node        *cluster.Node
	served      func() *spec.File // the specification with the VIPs that this director may hold
	roles       *Roles
	election    *lease.Keeper
	watcher     *arp.Watcher // detects other hosts that claim the VIPs
	reannouncer *reannouncer
}

// update passes the VIPs that this director holds to the watcher.
func (v *vips) update() {
	f := v.served()
	v.watcher.Set(claimsOf(f, v.roles.isActive), claimsOf(f, func(string) bool { return true }))
}

// claimsOf returns the VIPs in the selected groups, except for anycast VIPs, which routers do not resolve by ARP.
func claimsOf(f *spec.File, selected func(group string) bool) (out []arp.Claim) {
	for _, x := range f.Spec.VIPs {
		if !x.IsAnycast() && selected(x.Group) {
			out = append(out, arp.Claim{Interface: cmp.Or(x.Interface, f.Director.Interface), Addr: x.Prefix.Addr()})
		}
	}
	return out
}

// leased returns the VIPs that this director has leased, either all or only those in the given groups.
func (v *vips) leased(groups ...string) (out []netip.Addr) {
	f := v.served()
	selected := make(map[string]bool) // reading the clock of leases is a system call
	for _, x := range f.Spec.VIPs {
		if _, known := selected[x.Group]; !known {
			selected[x.Group] = (len(groups) == 0 || slices.Contains(groups, x.Group)) && v.election.Leased(v.roles.GroupOf(x.Group))
		}
		if !x.IsAnycast() && selected[x.Group] {
			out = append(out, x.Prefix.Addr())
		}
	}
	return out
}

// renew renews the leases of some VIPs, and returns those for which that has succeeded.
func (v *vips) renew(wanted map[netip.Addr]bool) (out []netip.Addr) {
	if v.roles.inherited() { // it serves them without a lease
		return slices.Collect(maps.Keys(wanted))
	}
	ctx, cancel := context.WithTimeout(context.Background(), v.roles.timeout())
	defer cancel()
	for _, group := range v.roles.Active() {
		held := slices.DeleteFunc(v.leased(group), func(a netip.Addr) bool { return !wanted[a] })
		if len(held) > 0 && v.election.Renew(ctx, group) {
			out = append(out, held...)
		}
	}
	return out
}

// conflict processes the claim of another host to a VIP that this director has leased, and announces the VIP again.
func (v *vips) conflict(c arp.Conflict) {
	// Claims that were queued while this process was suspended may date from a time at which it had no lease.
	group, leased := v.leasedGroup(c.Addr)
	if !leased || v.concede(c, group) {
		return
	}
	if c.Count == 1 {
		v.events.add(slog.LevelError, "conflict", "%s claims %s on %s, which this director has leased", v.owner(c.MAC.String()), c.Addr, c.Interface)
	}
	v.reannouncer.reannounce(c.Addr)
}

// leasedGroup returns the election group of a VIP, and whether this director has leased it.
func (v *vips) leasedGroup(a netip.Addr) (group string, leased bool) {
	list := v.served().Spec.VIPs
	for i := range list {
		if x := &list[i]; x.Prefix.Addr() == a && !x.IsAnycast() {
			group = v.roles.GroupOf(x.Group)
			return group, v.election.Leased(group)
		}
	}
	return "", false
}

// concede gives up the group of a claimed VIP if this director serves it without a majority, and reports whether it did.
func (v *vips) concede(c arp.Conflict, group string) bool {
	if now, _, _ := v.roles.Of(group); now.Role != election.Active || !now.Alone {
		return false
	}
	why := fmt.Sprintf("%s claims %s on %s", v.owner(c.MAC.String()), c.Addr, c.Interface)
	return !slices.Contains(gossip.HardwareAddresses(), c.MAC.String()) && v.election.EndAlone(context.Background(), group, why) == nil
}

// owner returns the name of the node with a hardware address, if it belongs to the cluster.
func (v *vips) owner(mac string) string {
	for r, who := range gossip.DirectorRecord.All(v.node) {
		if slices.Contains(who.MACs, mac) {
			return fmt.Sprintf("%s (%s)", r.Node, mac)
		}
	}
	return "an unknown host (" + mac + ")"
}

// problems returns the other hosts that claim VIPs.
func (v *vips) problems() (out []problem.Problem) {
	for _, x := range v.watcher.Conflicts() {
		out = append(out, problem.Remark.Newf("%s claims %s on %s, which this director has leased: %d times, last %s ago",
			v.owner(x.MAC.String()), x.Addr, x.Interface, x.Count, time.Since(x.Last).Round(time.Second)))
	}
	return out
}

// contested processes the discovery that another director was also active for a group for which this one stays active.
func (v *vips) contested(e election.Event) {
	if v.reannouncer.reannounce(v.leased(e.Group)...) {
		v.events.add(slog.LevelWarn, "election",
			"split brain is over: %s was active for group %s, too; this director has priority and announces the VIPs again", e.Peer, e.Group)
	}
}

// rejoined announces all VIPs that this director holds if a failed node is alive again without having restarted. In that case the network
// was partitioned: the other side has not received the last announcements, or another host has claimed the VIPs there. lost contains the
// failed nodes with their start times.
func (v *vips) rejoined(lost map[string]uint64) {
	healed := false
	for _, x := range v.node.Members() {
		start, was := lost[x.Name]
		switch {
		case x.State == cluster.Failed:
			lost[x.Name] = x.Start
		case was:
			healed = healed || x.State == cluster.Alive && x.Start == start
			delete(lost, x.Name)
		}
	}
	if healed {
		v.reannouncer.reannounce(v.leased()...)
	}
}

// Withheld returns the VIPs that this director would serve now if no other one might hold them, with reasons.
func (d *Director) Withheld() map[netip.Addr]string { return d.custody.Withheld() }
