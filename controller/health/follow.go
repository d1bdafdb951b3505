package health

import (
	"slices"

	"github.com/drover-lb/drover/api/healthcheck"
)

// follow copies the state of the active director to the pools, and uses it as the initial state for checks when this director becomes
// active.
func (e *Engine) follow(v View) {
	e.others = v
	reported := make(map[*target]*Verdict) // services share targets; one that passes for any of them passes
	for k, svc := range e.services {
		e.dirty[k] = true
		remote := v[k]
		if remote == nil || len(remote.Servers) == 0 {
			continue
		}
		for j := range svc.spec.RealServers {
			key := svc.spec.RealServers[j].DestKey
			x, ok := remote.Servers[key]
			if !ok {
				continue
			}
			svc.pool.adopt(key, &x)
			svc.follow(key, x.Memory.Factor)
			if x.Memory.Spared {
				continue // the shared state does not show which of the checks fail
			}
			for _, t := range svc.targets[j] {
				if x.Portion.Given && t.assignsWeight() {
					t.weight = int(x.Portion.Weight)
				}
				if known := reported[t]; known == nil || t.stateIn(known) != Up {
					reported[t] = &x
				}
			}
		}
	}
	for t, x := range reported {
		if !e.needsOwnResults(t, x) {
			t.adopt(x)
		}
	}
	e.pacer.skipPause()
}

// stateIn returns the state of t according to the verdict for a server that uses it.
func (t *target) stateIn(x *Verdict) State {
	if x.Cause == healthcheck.CauseOtherRole && !t.Check.SelectsRole {
		return Up
	}
	return x.Memory.Checks
}

// adopt copies the state of t from the verdict of another director.
func (t *target) adopt(x *Verdict) {
	state := t.stateIn(x)
	if t.track.State != state {
		t.track = Track{State: state, Since: x.Since, Reason: t.track.Reason}
		t.replied = state == Down && x.Memory.Replied
	}
	t.late = state == Down && x.Memory.Late
	if state == Down && x.Cause == healthcheck.CauseOtherRole {
		t.cause = healthcheck.CauseOtherRole
	}
}

// needsOwnResults reports whether t keeps its own state despite a verdict from another director. That applies if this director decides on
// a service that shares it, or if the failure may be that of another check, and the record omits a server that shares it because it is up.
func (e *Engine) needsOwnResults(t *target, x *Verdict) bool {
	return slices.ContainsFunc(t.users, func(svc *service) bool {
		if e.decides(svc.spec.Key) {
			return true
		}
		if remote := e.others[svc.spec.Key]; remote == nil || !remote.cut || t.stateIn(x) == Up {
			return false
		}
		j := slices.IndexFunc(svc.targets, func(list []*target) bool { return slices.Contains(list, t) })
		return j >= 0 && e.others.of(svc.spec.Key, svc.spec.RealServers[j].DestKey).State == Unknown
	})
}
