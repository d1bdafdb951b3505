package director

import (
	"context"

	"github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/director/internal/floating"
)

// chooseLease requests steady leases while a needless move would do more harm than a slower failover.
func (d *Director) chooseLease(ctx context.Context) {
	d.choosingLease.Lock()
	defer d.choosingLease.Unlock()
	_ = d.Election.SetSteady(context.WithoutCancel(ctx), d.costOfMove()) // it only fails when the director stops
}

// costOfMove returns why this director waits for a paused holder; "" if it does not, or if the operator has chosen the lease.
func (d *Director) costOfMove() string {
	if d.Settings.ExplicitLease || d.Settings.Standalone {
		return ""
	}
	if d.Settings.Mode == settings.Priority {
		return "in mode priority, a takeover from a paused director would give two holders"
	}
	f, _ := d.store.InForce()
	if vip, ok := floating.First(&f.Spec); ok {
		return "a move would end the connections to the floating address " + vip.String()
	}
	if len(d.store.Own().RoleHooks) > 0 {
		return "a move would run role hooks"
	}
	return ""
}
