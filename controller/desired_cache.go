package controller

import (
	"maps"
	"slices"
	"sort"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

// desiredCache has the last result of [wanted] for each service, so that a change of one service does not evaluate the real servers of
// all others.
type desiredCache map[ipvs.Key]*desiredService

// desiredService is a service of the desired table with the inputs that it results from.
type desiredService struct {
	spec   *spec.Service
	health *health.Service
	have   []ipvs.Destination
	out    plan.Service
}

// wanted returns the same as [wanted] for the current specification. The lists of servers in the result must not be modified.
func (c desiredCache) wanted(s *spec.Spec, v health.View, d *drains, have plan.State) plan.State {
	if v == nil { // a missing entry means something else then
		clear(c)
		return wanted(s, s, v, d, have)
	}
	draining := make(map[ipvs.Key]bool)
	for k := range d.requested {
		draining[k.Service] = true
	}
	services := make([]plan.Service, len(s.Services))
	similar := make(map[*health.Service]*desiredService) // the last service with these verdicts and without a drain
	for i := range s.Services {
		now := desiredService{spec: &s.Services[i], health: v[s.Services[i].Key]}
		if listed := have.Find(now.spec.Key); listed != nil {
			now.have = listed.Servers
		}
		last := c[now.spec.Key]
		if last == nil {
			last = new(desiredService)
			c[now.spec.Key] = last
		}
		switch previous := similar[now.health]; {
		case last.sameInputs(&now) && !draining[now.spec.Key]:
			now.out = last.out
		case previous != nil && previous.sameExceptAddress(&now) && !draining[now.spec.Key]:
			now.out = previous.out
			now.out.Key = now.spec.Key
		default:
			one := &spec.Spec{Services: s.Services[i : i+1]}
			now.out = wanted(one, one, v, d, have).Services[0]
			now.out.Servers = slices.Clip(now.out.Servers) // so that appending copies it
		}
		*last, services[i] = now, now.out
		if now.health != nil && !draining[now.spec.Key] {
			similar[now.health] = last
		}
	}
	out := plan.State{Services: services}
	sort.Slice(services, func(i, j int) bool { return services[i].Key.Compare(services[j].Key) < 0 }) // compares without copying
	if len(c) > len(services) || len(draining) > 0 {
		maps.DeleteFunc(c, func(k ipvs.Key, _ *desiredService) bool { return draining[k] || out.Find(k) == nil })
	}
	return out
}

func (x *desiredService) sameInputs(o *desiredService) bool {
	return x.spec != nil && x.health == o.health && x.spec.Equal(o.spec) && listdiff.Equal(x.have, o.have)
}

// sameExceptAddress reports whether two services with the same verdicts differ only in name and address, as Services of Kubernetes do.
func (x *desiredService) sameExceptAddress(o *desiredService) bool {
	renamed := *o.spec
	renamed.Name, renamed.Addr = x.spec.Name, x.spec.Addr
	return x.spec.Equal(&renamed) && listdiff.Equal(x.have, o.have)
}
