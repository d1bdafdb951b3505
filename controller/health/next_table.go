package health

import (
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// Succeed changes t, whose view is about the servers of old, to the table of its own specification, which replaces old.
func (t *Table) Succeed(old *spec.Spec) {
	if t.Spec == old || t.View == nil {
		return
	}
	services := make(map[ipvs.Key]*spec.Service, len(old.Services))
	for i := range old.Services {
		services[old.Services[i].Key] = &old.Services[i]
	}
	view, have := make(View, len(t.View)), plan.State{}
	for i := range t.Spec.Services {
		svc := &t.Spec.Services[i]
		if !svc.Checked() {
			continue
		}
		known, in := carryOver(svc, services[svc.Key], t.View[svc.Key], t.Have.Find(svc.Key))
		view[svc.Key] = known
		have.Services = append(have.Services, plan.Service{Service: svc.Service, Servers: in})
	}
	have = plan.NewState(have.Services)
	t.View, t.Have = view, &have
}

// carryOver returns the verdicts for the real servers of a changed service, and the servers that count as present in the kernel's table:
// existing and new ones.
func carryOver(s, old *spec.Service, v *Service, have *plan.Service) (*Service, []ipvs.Destination) {
	weights := make(map[ipvs.DestKey]uint32) // weights in old
	if old != nil {
		for i := range old.RealServers {
			weights[old.RealServers[i].DestKey] = old.RealServers[i].InForce()
		}
	}
	out := &Service{Servers: make(map[ipvs.DestKey]Verdict, len(s.RealServers))}
	if v != nil {
		out.Panics, out.Sorry = v.Panics, v.Sorry && s.Health.Sorry.Addr.IsValid()
	}
	scale := uint32(1)
	if v != nil {
		for _, x := range v.Servers {
			scale = max(scale, x.Portion.Scale)
		}
	}
	var in []ipvs.Destination
	for i := range s.RealServers {
		r := &s.RealServers[i]
		before, was := weights[r.DestKey]
		if !was {
			in = append(in, r.Destination)
			portion := Portion{Steps: rampSteps, Scale: scale}
			out.Servers[r.DestKey] = Verdict{Weight: portion.Of(r.InForce()), Portion: portion}
			continue
		}
		if have != nil {
			if d := have.Find(r.DestKey); d != nil {
				in = append(in, *d)
			}
		}
		if v == nil {
			continue
		}
		x := v.Servers[r.DestKey]
		if now := r.InForce(); now != before {
			x.Weight = x.Portion.Of(now)
		}
		out.Servers[r.DestKey] = x
	}
	return out, in
}
