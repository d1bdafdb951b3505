package director

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// Planner reads the IPVS table of a director, and compares it with specifications. It changes nothing.
type Planner struct {
	list       func(context.Context) ([]ipvs.ServiceEntry, error) // of the kernel
	checkMark  uint32                                             // the first firewall mark of the services that health checks use
	controller *controller.Controller
	store      *store.Store
	members    *Members
}

// Table returns the kernel's table without the services of health checks, and with the weights that this director uses when it is active.
func (p *Planner) Table(ctx context.Context) ([]ipvs.ServiceEntry, error) {
	list, err := p.list(ctx)
	list = slices.DeleteFunc(list, func(e ipvs.ServiceEntry) bool { return plan.Private(e.Key, p.checkMark) })
	return p.controller.AsBalancing(list), err
}

// Plan returns the changes that this director would make to the kernel's table if next were in force. It adds the members of pools.
func (p *Planner) Plan(ctx context.Context, next *spec.Spec, ownership spec.Ownership) (plan.Plan, error) {
	listed, err := p.Table(ctx)
	if err != nil {
		return plan.Plan{}, err
	}
	st, err := p.controller.StatusWithoutChecks(ctx)
	if err != nil {
		return plan.Plan{}, err
	}
	return st.Plan(new(p.members.With(next)), plan.StateOf(listed), ownership), nil
}

// DryRun returns the changes that a specification would make to this director, as JSON text.
func (p *Planner) DryRun(ctx context.Context, next *spec.Spec) (json.RawMessage, error) {
	old, _ := p.store.InForce()
	changes, err := p.Plan(ctx, next, p.store.Own().Director.Ownership)
	if err != nil {
		return nil, err
	}
	changes.Strangers, changes.Beside = nil, spec.Compare(&old.Spec, next)
	return json.Marshal(changes.Text())
}
