package director

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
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
	old, _ := p.store.InForce()
	out := st.Plan(new(p.members.With(next)), plan.StateOf(listed), ownership)
	out.OmittedPools = joiningPools(&old.Spec, next, p.members.all())
	return out, nil
}

// joiningPools returns the sorted pools to which next gives a VIP that a member lacks. Such a member only joins the service once its agent
// has added the VIP, which may fail.
func joiningPools(old, next *spec.Spec, members []spec.Member) []string {
	before, added := old.Pools(), next.Pools()
	for pool, vips := range added {
		added[pool] = slices.DeleteFunc(vips, func(vip netip.Addr) bool {
			_, had := slices.BinarySearchFunc(before[pool], vip, netip.Addr.Compare)
			return had
		})
	}
	joining := make(map[string]bool)
	for i := range members {
		m := &members[i]
		if slices.ContainsFunc(added[m.Pool], func(vip netip.Addr) bool { return !slices.Contains(m.VIPs, vip) }) {
			joining[m.Pool] = true
		}
	}
	return slices.Sorted(maps.Keys(joining))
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
