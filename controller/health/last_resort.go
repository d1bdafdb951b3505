package health

import (
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/health/panicmode"
)

// passes reports whether the checks of a server permit new clients, even if it is held down.
func (v *Verdict) passes() bool {
	return (v.State == Up || v.Memory.Checks == Up || v.Memory.Spared) && !v.Idle()
}

// needsLastResort returns [Facts].LastResort for the service of f; listed is its entry in the kernel, and may be nil. The table decides
// this instead of the engine, so that the last server keeps its weight in the same pass in which its drain begins.
func needsLastResort(f Facts, results *Service, listed *plan.Service) bool {
	servers := f.Service.RealServers
	if f.Service.Pool == "" || !slices.ContainsFunc(servers, func(r spec.RealServer) bool { return r.Drain.ByAgent }) {
		return false
	}
	counts := panicmode.Pool{Fallback: f.Sorry}
	for j := range servers {
		f.Server, f.Verdict = &servers[j], results.Servers[servers[j].DestKey]
		if listed != nil {
			f.InKernel = listed.Find(f.Server.DestKey)
		}
		keptByPanic := f.Verdict.Kept && !f.Verdict.Memory.Spared
		if weight, in := f.Weight(); in && weight > 0 && !keptByPanic {
			counts.Serving++
		}
	}
	return panicmode.Decide(counts).Stopping
}
