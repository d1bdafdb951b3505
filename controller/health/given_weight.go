package health

import (
	"slices"

	"github.com/drover-lb/drover/api/spec"
)

// Idle reports whether a real server is up, but a check assigns it weight 0. It then gets no new connections, and is no problem.
func (v *Verdict) Idle() bool { return v.State == Up && v.Portion.Given && v.Portion.Weight == 0 }

// weighsByHeader reports whether a check of s takes weights from a response header.
func weighsByHeader(s *spec.Service) bool {
	return slices.ContainsFunc(s.Checks, func(c spec.Check) bool { return c.HTTP.WeightHeader != "" })
}

// assignsWeight reports whether the probes of t return weights.
func (t *target) assignsWeight() bool {
	return t.Check.HTTP.WeightHeader != "" || t.Check.Script.Dynamic
}

// weight returns the weight of server j, and whether its checks assign it. A standby director uses the weight that the active one has
// shared, because it probes less often, and because directors of an anycast service need equal tables.
func (e *Engine) weight(svc *service, j int) (weight uint32, given bool) {
	d := &svc.spec.RealServers[j]
	if d.Drain.ByAgent { // it may serve as the last resort, unless it is idle
		weight, given = weigh(svc.targets[j], d.Weight)
		return 0, given && weight == 0
	}
	if remote := e.others.of(svc.spec.Key, d.DestKey).Portion; remote.Given && d.InForce() > 0 {
		return remote.Weight, true
	}
	return weigh(svc.targets[j], d.InForce())
}

// weigh returns the weight of a server with a configured weight: the minimum that its checks assign. A weight of 0 is kept.
func weigh(targets []*target, configured uint32) (least uint32, given bool) {
	least = configured
	for _, t := range targets {
		if w := t.weight; w >= 0 && configured > 0 && (!given || uint32(w) < least) {
			least, given = uint32(w), true
		}
	}
	return least, given
}
