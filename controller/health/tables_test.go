package health

import (
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
)

// Want returns the table for s with the servers that are available. have is the table in the kernel: servers with an unknown state remain
// unchanged.
func Want(s *spec.Spec, v View, have plan.State) plan.State {
	t := Table{Spec: s, View: v.known(), Have: &have}
	return t.Wanted()
}

// Intent returns the table for s, assuming that servers with an unknown state are up.
func Intent(s *spec.Spec, v View) plan.State {
	t := Table{Spec: s, View: v.known()}
	return t.Wanted()
}

// known returns v with entries for all checked services, even those without results.
func (v View) known() View {
	if v == nil {
		return View{}
	}
	return v
}
