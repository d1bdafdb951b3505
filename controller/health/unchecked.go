package health

import (
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/internal/health/panicmode"
)

// keepFloor spares as many servers with [healthcheck.CauseListenerGone] as the floor of a service needs. No check confirms these reports,
// and the programs may only have moved into containers.
func (e *Engine) keepFloor(svc *service) {
	var inService, out []*Input // reported servers, by their previous state
	all, serving := 0, 0
	for j := range svc.inputs {
		in := &svc.inputs[j]
		if in.Weight == 0 {
			continue
		}
		all++
		if in.State != Down || in.Spared {
			serving++
		} else if in.Cause == healthcheck.CauseListenerGone && e.others.of(svc.spec.Key, in.Key).State == Unknown {
			if m := svc.pool.member(in.Key); m.state != Down || m.Spared {
				inService = append(inService, in)
			} else {
				out = append(out, in)
			}
		}
	}
	for i, in := range append(inService, out...) {
		in.Spared = serving+i < panicmode.Size(svc.spec.MinServers, all)
	}
}
