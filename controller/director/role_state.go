package director

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/reach"
	"github.com/drover-lb/drover/controller/director/internal/split"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// rolePoll is how often [RoleWatch.Await] checks conditions without a notification: an expired lease, and new VIPs.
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

// RoleWatch follows the roles of this director as its kernel has them.
type RoleWatch struct {
	o           *clusterconf.Options
	election    *lease.Keeper
	store       *store.Store
	roles       *Roles
	eligibility *Eligibility
	restored    *restoredVIPs
	splits      *split.Tracker
	release     *release
}

// Await waits until the role for a group satisfies accept, and returns it; ok is false if ctx ends first. It only considers a role that
// is current and that the kernel has: active requires an unexpired lease and the VIPs on their interfaces, standby their removal. A
// standalone director is never standby. Before the first specification, another program may still manage the addresses, so no role counts.
func (w *RoleWatch) Await(ctx context.Context, group string, accept func(RoleState) bool) (RoleState, bool) {
	var missingSince time.Time
	for ctx.Err() == nil {
		updated := w.eligibility.watch()
		s, settled, changed := w.roleState(group)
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
			if (onThisHost(s.VIPs) || time.Since(missingSince) >= maxIncomplete+w.roles.moveTime()) && w.election.Leased(group) {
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
func (w *RoleWatch) roleState(group string) (s RoleState, settled bool, changed <-chan struct{}) {
	g := w.roles.groups[group]
	g.mu.Lock()
	now, applied, changed := g.now, g.applied, g.changed
	g.mu.Unlock()
	f, _ := w.store.InForce()
	s = RoleState{Active: now.Role == election.Active, Epoch: now.Epoch, Why: now.Why, VIPs: w.roles.vipsOfGroup(f, group)}
	if s.Active {
		s.Repairs = w.restored.count(s.VIPs)
		if w.o.Standalone { // otherwise an interface that is down ends the role
			s.Repairs += w.eligibility.linkRepairs.Load()
		}
		var ending bool
		s.Splits, ending = w.splits.Splits(group)
		return s, !f.Unknown && !ending && applied.Role == election.Active && applied.Epoch == now.Epoch, changed
	}
	if why := w.eligibility.facts(time.Now()).fault(group); why != "" {
		s.Fault, s.Why = true, why
	}
	if w.o.Standalone || w.release.isRequested() { // a hook that began now would be killed with the process
		return s, false, changed
	}
	return s, !f.Unknown && applied.Role != election.Active, changed
}

func onThisHost(list []netip.Addr) bool {
	has := reach.Local()
	return !slices.ContainsFunc(list, func(a netip.Addr) bool { return !has(a) })
}
