package director

import (
	"context"

	"github.com/drover-lb/drover/api/spec"
)

// chooseLease requests steady leases while a needless move would do more harm than a slower failover.
func (d *Director) chooseLease(ctx context.Context) {
	d.choosingLease.Lock()
	defer d.choosingLease.Unlock()
	f, _ := d.store.InForce()
	why := spec.CostOfMove(d.Settings, &f.Spec, d.store.Own().RoleHooks)
	_ = d.Election.SetSteady(context.WithoutCancel(ctx), why) // it only fails when the director stops
}
