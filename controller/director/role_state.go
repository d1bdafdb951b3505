package director

import (
	"context"
	"iter"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/controller/director/internal/reach"
)

// rolePoll is how often [Director.AwaitRole] checks conditions without a notification: an expired lease, and new VIPs.
const rolePoll = 50 * time.Millisecond

// RoleState is the role of this director for a group, as role hooks see it.
type RoleState struct {
	Active bool
	Fault  bool   // standby, and a required tracker or an interface fails
	Epoch  uint64 // of this director's last activation; 0 before the first
	Why    string
	VIPs   []netip.Addr // of the group
	// Repairs changes when a VIP or its interface was restored, which removes routes, while the director stays active.
	Repairs uint64
	// Splits changes when another director that was active too has given up or gone, while this one stays active.
	Splits uint64
}

// AwaitRole waits until the role for a group satisfies accept, and returns it; ok is false if ctx ends first. It only considers a role that
// is current and that the kernel has: active requires an unexpired lease and the VIPs on their interfaces, standby their removal. A
// standalone director is never standby. Before the first specification, another program may still manage the addresses, so no role counts.
func (d *Director) AwaitRole(ctx context.Context, group string, accept func(RoleState) bool) (RoleState, bool) {
	var missingSince time.Time
	for ctx.Err() == nil {
		updated := d.Eligibility.watch()
		s, settled, changed := d.roleState(group)
		var poll <-chan time.Time
		switch {
		case !settled || !accept(s):
			missingSince = time.Time{}
		case !s.Active:
			return s, true
		default:
			if missingSince.IsZero() {
				missingSince = time.Now()
			}
			// The controller may not have added the VIPs of a new specification yet, and the lease ends early if this process was suspended.
			if (onThisHost(s.VIPs) || time.Since(missingSince) >= maxIncomplete+d.Roles.moveTime()) && d.Election.Leased(group) {
				return s, true
			}
			poll = time.After(rolePoll)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-updated:
		case <-poll:
		}
	}
	return RoleState{}, false
}

// roleState returns the role for a group, whether it has been applied, and a channel that is closed when either may have changed.
func (d *Director) roleState(group string) (s RoleState, settled bool, changed <-chan struct{}) {
	g := d.Roles.groups[group]
	g.mu.Lock()
	now, applied, changed := g.now, g.applied, g.changed
	g.mu.Unlock()
	f, _ := d.store.InForce()
	s = RoleState{Active: now.Role == election.Active, Epoch: now.Epoch, Why: now.Why, VIPs: d.vipsOfGroup(f, group)}
	if s.Active {
		s.Repairs = d.restored.count(s.VIPs)
		if d.Settings.Standalone { // otherwise an interface that is down ends the role
			s.Repairs += d.Eligibility.linkRepairs.Load()
		}
		var ending bool
		s.Splits, ending = d.splits.Splits(group)
		return s, !f.Unknown && !ending && applied.Role == election.Active && applied.Epoch == now.Epoch, changed
	}
	if why := d.Eligibility.facts(time.Now()).fault(group); why != "" {
		s.Fault, s.Why = true, why
	}
	if d.Settings.Standalone || d.release.isRequested() { // a hook that began now would be killed with the process
		return s, false, changed
	}
	return s, !f.Unknown && applied.Role != election.Active, changed
}

// vipsOfGroup returns the VIPs that follow the role for a group, sorted.
func (d *Director) vipsOfGroup(f *spec.File, group string) []netip.Addr {
	return slices.SortedFunc(d.eachVIP(f, group), netip.Addr.Compare)
}

// eachVIP yields the same VIPs in the order of the file.
func (d *Director) eachVIP(f *spec.File, group string) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for i := range f.Spec.VIPs {
			if v := &f.Spec.VIPs[i]; !v.IsAnycast() && d.Roles.GroupOf(v.Group) == group && !yield(v.Prefix.Addr()) {
				return
			}
		}
	}
}

func onThisHost(list []netip.Addr) bool {
	has := reach.Local()
	return !slices.ContainsFunc(list, func(a netip.Addr) bool { return !has(a) })
}

// countVIPs returns how many VIPs this director may hold; 0 before its custody is built. It takes no lock, because takeovers call it.
func (d *Director) countVIPs() int {
	if d.custody == nil {
		return 0
	}
	return len(d.served().Spec.VIPs)
}
