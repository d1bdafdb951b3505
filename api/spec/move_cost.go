package spec

import (
	"iter"
	"net/netip"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/ipvs"
)

// CostOfMove returns why a director requests steady leases; "" if it does not, or if the operator has chosen the lease.
func CostOfMove(o *clusterconf.Options, s *Spec, hooks []notifyconf.Hook) string {
	if o.ExplicitLease || o.Standalone {
		return ""
	}
	if o.Mode == clusterconf.Priority {
		return "in mode priority, a takeover from a paused director would give two holders"
	}
	for v := range s.FloatingVIPs() {
		return "a move would end the connections to the floating address " + v.Prefix.Addr().String()
	}
	if len(hooks) > 0 {
		return "a move would run role hooks"
	}
	return ""
}

// FloatingVIPs returns the leased VIPs that have no service, and cannot have one through the user's own mark.
func (s *Spec) FloatingVIPs() iter.Seq[*VIP] {
	served, marked := make(map[netip.Addr]bool), make(map[ipvs.Family]bool)
	for i := range s.Services {
		if x := &s.Services[i]; x.VIP().IsValid() {
			served[x.VIP()] = true
		} else {
			marked[x.Family] = true
		}
	}
	return func(yield func(*VIP) bool) {
		for i := range s.VIPs {
			if a := s.VIPs[i].Prefix.Addr(); !s.VIPs[i].IsAnycast() && !served[a] && !marked[ipvs.FamilyOf(a)] && !yield(&s.VIPs[i]) {
				return
			}
		}
	}
}
