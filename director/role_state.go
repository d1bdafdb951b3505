package director

import (
	"context"
	"time"

	"github.com/drover-lb/drover/cluster/election"
)

// leasePoll is how often [Director.AwaitRole] checks a lease that has expired before the election has processed that.
const leasePoll = 50 * time.Millisecond

// RoleState is the role of this director for a group, as role hooks see it.
type RoleState struct {
	Active bool
	Fault  bool   // standby, and a required tracker or an interface fails
	Epoch  uint64 // of this director's last activation; 0 before the first
	Why    string
}

// AwaitRole waits until the role for a group satisfies accept, and returns it; ok is false if ctx ends first. It only considers a role that
// is current and that the kernel has: active requires an unexpired lease and the VIPs on their interfaces, standby their removal. A
// standalone director is never standby.
func (d *Director) AwaitRole(ctx context.Context, group string, accept func(RoleState) bool) (s RoleState, ok bool) {
	g := d.Roles.groups[group]
	for ctx.Err() == nil {
		updated := d.Eligibility.watch()
		g.mu.Lock()
		now, applied, changed := g.now, g.applied, g.changed
		g.mu.Unlock()
		s = RoleState{Active: now.Role == election.Active, Epoch: now.Epoch, Why: now.Why}
		if !s.Active {
			if why := d.Eligibility.facts(time.Now()).fault(group); why != "" {
				s.Fault, s.Why = true, why
			}
		}
		var poll <-chan time.Time
		switch {
		case s.Active != (applied.Role == election.Active) || s.Active && now.Epoch != applied.Epoch:
		case !s.Active && d.Settings.Standalone:
		case s.Active && !d.Election.Leased(group): // this process was suspended
			poll = time.After(leasePoll)
		case accept(s):
			return s, true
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
