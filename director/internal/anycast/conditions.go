package anycast

import (
	"net/netip"

	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/spec"
)

// Condition describes whether the clients of a VIP get responses.
type Condition int

// The conditions, from the best to the worst.
const (
	Healthy Condition = iota // it has no services, or one without checks, with a sorry server, or with a real server that is not down
	Kept                     // its real servers are down, but some stay in service because too many went down at once
	Down
)

// Conditions returns the condition of each VIP, which is the best one among its services.
func Conditions(view health.View, s *spec.Spec) map[netip.Addr]Condition {
	out := make(map[netip.Addr]Condition, len(s.VIPs))
	for i := range s.Services {
		svc := &s.Services[i]
		c := conditionOf(svc, view[svc.Key])
		if best, known := out[svc.VIP()]; !known || c < best {
			out[svc.VIP()] = c
		}
	}
	return out
}

func conditionOf(svc *spec.Service, results *health.Service) Condition {
	if !svc.Checked() || results == nil || svc.Health.Sorry.Addr.IsValid() {
		return Healthy
	}
	out := Down
	for i := range svc.RealServers {
		switch v := results.Servers[svc.RealServers[i].DestKey]; {
		case v.State != health.Down:
			return Healthy
		case v.Kept:
			out = Kept
		}
	}
	return out
}
