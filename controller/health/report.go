package health

import (
	"fmt"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
)

// Reports returns the services of s that are checked, in its order.
func Reports(s *spec.Spec, v View) []healthcheck.Report {
	out := []healthcheck.Report{}
	for i := range s.Services {
		svc := &s.Services[i]
		if !svc.Checked() {
			continue
		}
		r := healthcheck.Report{Service: svc.Key.String(), Name: svc.Name, Servers: make([]healthcheck.ServerReport, len(svc.RealServers))}
		if x := v[svc.Key]; x != nil {
			r.Panics, r.Sorry, r.Unproven = x.Panics, x.Sorry, x.Unproven
		}
		for j := range svc.RealServers {
			d := &svc.RealServers[j]
			x := v.of(svc.Key, d.DestKey)
			r.Servers[j] = healthcheck.ServerReport{Server: d.DestKey.String(), Name: d.Name, State: x.State.String(), Kept: x.Kept,
				Weight: x.Weight, Factor: x.Memory.Factor, Since: x.Since, Reason: x.Explanation(), Cause: x.Cause, Idle: x.Idle()}
		}
		out = append(out, r)
	}
	return out
}

// String returns a short description of the event.
func (e Event) String() string {
	if e.Server != "" {
		return fmt.Sprintf("%s: %s %s", e.Service, e.Server, e.Text)
	}
	return e.Service + ": " + e.Text
}
