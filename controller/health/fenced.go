package health

import (
	"slices"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// markFenced marks the inputs of the servers that must not return while the director on their host hangs, unless the quorum needs them.
func (svc *service) markFenced(h *spec.Health) {
	var others uint64
	for j := range svc.inputs {
		if in := &svc.inputs[j]; in.State == Up && !in.Backup && !svc.isFenced(j) {
			others += uint64(in.Weight)
		}
	}
	if others < uint64(h.Quorum)+uint64(h.Hysteresis) {
		return
	}
	for j := range svc.inputs {
		svc.inputs[j].fenced = svc.isFenced(j)
	}
}

// isFenced reports whether the table of a hung director may balance the packets for server j again. That does not apply to masquerading,
// whose packets are for the server's own address, or to an anycast VIP, for which all tables choose the same server.
func (svc *service) isFenced(j int) bool {
	if svc.spec.Everywhere || svc.spec.RealServers[j].Forward == ipvs.Masq {
		return false
	}
	reported := svc.inputs[j].Cause == healthcheck.CauseDirectorHung // by the active director
	return reported || slices.ContainsFunc(svc.targets[j], func(t *target) bool { return t.fenced })
}
