package director

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/nomajority"
)

// leasedVIPs finds the VIPs whose leases this director has.
type leasedVIPs struct {
	served   func() *spec.File // the specification with the VIPs that this director may hold
	roles    *Roles
	election *lease.Keeper
	alone    *nomajority.Starter
}

// leased returns the VIPs that this director has leased, either all or only those in the given groups.
func (v *leasedVIPs) leased(groups ...string) (out []netip.Addr) {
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

// renew renews the leases of some VIPs, and returns those for which that has succeeded. A group that is served without a majority
// needs no renewal, but if probe is set, no other host must answer for it.
func (v *leasedVIPs) renew(wanted map[netip.Addr]bool, probe bool) (out []netip.Addr) {
	if v.roles.inherited() { // it serves them without a lease
		return slices.Collect(maps.Keys(wanted))
	}
	ctx, cancel := context.WithTimeout(context.Background(), v.roles.timeout())
	defer cancel()
	for _, group := range v.roles.Active() {
		held := slices.DeleteFunc(v.leased(group), func(a netip.Addr) bool { return !wanted[a] })
		if len(held) > 0 && (v.election.Renew(ctx, group) || v.needsNoLease(ctx, group, probe)) {
			out = append(out, held...)
		}
	}
	return out
}

// needsNoLease reports whether this director serves a group without a majority, and if probe is set, whether no other host answers for it.
func (v *leasedVIPs) needsNoLease(ctx context.Context, group string, probe bool) bool {
	return v.servesAlone(group) && (!probe || v.alone.Unrivalled(ctx, group))
}

// groupOf returns the election group of a VIP; "" for other addresses and anycast VIPs.
func (v *leasedVIPs) groupOf(a netip.Addr) string {
	list := v.served().Spec.VIPs
	for i := range list {
		if x := &list[i]; x.Prefix.Addr() == a && !x.IsAnycast() {
			return v.roles.GroupOf(x.Group)
		}
	}
	return ""
}

func (v *leasedVIPs) servesAlone(group string) bool {
	now, _, _ := v.roles.Of(group)
	return now.Role == election.Active && now.Alone
}

// announceGroup returns a function that passes the VIPs of a group to announce, if this director has leased it. It does not block.
func (v *leasedVIPs) announceGroup(announce func(...netip.Addr)) func(group string) {
	return func(group string) {
		if list := v.leased(group); len(list) > 0 {
			announce(list...)
		}
	}
}
