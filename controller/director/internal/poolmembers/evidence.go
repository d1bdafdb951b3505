package poolmembers

import (
	"slices"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
)

// evidence is what the checks show about a member. If results differ, the highest value applies.
type evidence int

const (
	unchecked evidence = iota
	failing
	doubtful // the fault may be this director's, or there is no result yet
	passing
)

// results has the results of the checks of directors and distributors.
type results struct {
	spec         *spec.Spec
	view         health.View
	distributors []gossip.Distributing
}

func (r *Reaper) results() *results {
	out := &results{spec: r.o.Spec(), view: r.o.Health()}
	for _, d := range gossip.DistributorRecord.Alive(r.o.Node) {
		out.distributors = append(out.distributors, d)
	}
	return out
}

// of returns the evidence about a member from all its services and pools.
func (r *results) of(m *member) (e evidence) {
	for i := range r.spec.Services {
		svc := &r.spec.Services[i]
		verdicts := r.view[svc.Key]
		if !m.agent.InAnyPool(svc.PoolNames()) || len(svc.Checks) == 0 || verdicts == nil {
			continue
		}
		for j := range svc.RealServers {
			if d := &svc.RealServers[j]; d.Addr == m.agent.Address || d.Addr == m.agent.SecondAddress {
				e = max(e, evidenceOf(verdicts.Servers[d.DestKey]))
			}
		}
	}
	for i := 0; i < len(r.distributors) && !m.remembered; i++ {
		e = max(e, r.atDistributor(&r.distributors[i], m))
	}
	return e
}

func evidenceOf(v health.Verdict) evidence {
	switch {
	case v.Memory.Checks == health.Up, v.Cause == healthcheck.CauseOtherRole:
		return passing
	case v.State == health.Unknown, v.Kept:
		return doubtful
	}
	return failing
}

func (r *results) atDistributor(d *gossip.Distributing, m *member) (e evidence) {
	for _, pool := range d.PoolStates {
		withoutChecks := func(p spec.PoolCapacity) bool { return p.Name == pool.Name && !p.Checked }
		switch state := d.Out[pool.Name+"/"+m.name]; {
		case !m.agent.InPool(pool.Name), state == "off":
		case state == "down", state == "failed":
			e = max(e, failing)
		case !slices.ContainsFunc(r.spec.Distribution.Capacities(nil), withoutChecks):
			e = passing
		}
	}
	return e
}
