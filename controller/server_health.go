package controller

import (
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// Health decides which real servers get traffic; [health.Engine] implements it. Its methods do not block.
type Health interface {
	// SetSpecWithPaths sets the servers to check, and the new paths to probe. The controller modifies neither afterwards.
	SetSpecWithPaths(s *spec.Spec, changes map[ipvs.Key]health.PathChanges)
	// SetPath sets whether IPVS forwards packets that this host itself sends. It does not on a standby with net.ipv4.vs.backup_only=1,
	// where a marked packet would go to the active director.
	SetPath(viaVIP bool)
	// SetLead sets whether this director is active for any group.
	SetLead(active bool)
	// Changed receives a value when the result of View or Private may have changed.
	Changed() <-chan struct{}
	View() health.View
	// Private returns the services that the checks need in the table.
	Private() plan.State
	// Programmed sets which of these services are in the kernel.
	Programmed(plan.State)
}

// noHealth considers all real servers healthy.
type noHealth struct{}

func (noHealth) SetSpecWithPaths(*spec.Spec, map[ipvs.Key]health.PathChanges) {}

func (noHealth) SetPath(bool)             {}
func (noHealth) SetLead(bool)             {}
func (noHealth) Changed() <-chan struct{} { return nil }
func (noHealth) View() health.View        { return nil }
func (noHealth) Private() plan.State      { return plan.State{} }
func (noHealth) Programmed(plan.State)    {}

// checkedSpec returns the specification for the checks. Where persistent clients may stay on a server with weight 0,
// persistent services also remove the servers that reject connections.
func checkedSpec(f *spec.File) *spec.Spec {
	if !keepsTemplates(&f.Director) {
		return &f.Spec
	}
	out := f.Spec
	out.Services = slices.Clone(out.Services)
	for i := range out.Services {
		if s := &out.Services[i]; s.Flags&ipvs.Persistent != 0 {
			s.Health = s.Reaction()
			s.Health.RemoveWritten = true
		}
	}
	return &out
}

// wanted returns the desired table for the specification s, where old is the current specification and have the table in the kernel. Both
// the loop and plans use it. [health.Facts.Weight] decides on each real server. If v is nil, all real servers are considered healthy.
func wanted(s, old *spec.Spec, v health.View, d *drains, have plan.State) plan.State {
	t := health.Table{Spec: s, View: v, Have: &have, Released: d.released}
	t.Succeed(old)
	return t.Wanted()
}

// Plan returns the changes that a director with this status would make to the table have if next were its specification. ownership
// determines which unlisted services it would delete.
func (s *Status) Plan(next *spec.Spec, have plan.State, ownership spec.Ownership) plan.Plan {
	d := drains{verdicts: s.drained}
	d.setSpec(next)
	ours := make(map[ipvs.Key]struct{}, len(s.want.Services))
	for _, k := range s.want.Keys() {
		ours[k] = struct{}{}
	}
	return plan.Diff(wanted(next, s.spec, s.view, &d, have), have, plan.Owner(ownership, ours))
}
