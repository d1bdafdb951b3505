package health

import (
	"slices"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// trial protects a service against typing errors in its checks. A check that a change has added or altered is on trial until it passes on
// any server. Until then, its failures do not affect the servers that were in service before the change.
type trial struct {
	checks map[spec.Check]bool   // on trial; empty if there is no trial
	spared map[ipvs.DestKey]bool // in service when the checks changed
}

// newTrial returns the trial of s, which replaces old. before is the state of old, nil if old had neither checks nor a pool.
func newTrial(s, old *spec.Service, before *service) (t trial) {
	if old == nil {
		return t
	}
	for _, c := range s.Checks {
		if !slices.Contains(old.Checks, c) || before != nil && before.trial.checks[c] {
			if t.checks == nil {
				t = trial{checks: make(map[spec.Check]bool), spared: make(map[ipvs.DestKey]bool)}
			}
			t.checks[c] = true
		}
	}
	if t.checks == nil {
		return t
	}
	for i := range old.RealServers {
		k := old.RealServers[i].DestKey
		if before == nil || before.trial.spared[k] || before.pool.member(k).state == Up {
			t.spared[k] = true
		}
	}
	return t
}

// updateTrial ends the trial of the checks that have passed on a server.
func (svc *service) updateTrial() {
	if len(svc.trial.checks) == 0 {
		return
	}
	for _, targets := range svc.targets {
		for _, t := range targets {
			if t.passed {
				delete(svc.trial.checks, *t.Check)
			}
		}
	}
	if len(svc.trial.checks) == 0 {
		svc.trial = trial{}
	}
}

// spares reports whether only checks on trial fail for server j, and it was in service before.
func (svc *service) spares(j int) bool {
	k := svc.spec.RealServers[j].DestKey
	if !svc.trial.spared[k] {
		return false
	}
	return !slices.ContainsFunc(svc.targets[j], func(t *target) bool { return t.track.State == Down && !svc.excuses(t) })
}

// excuses reports whether the failure of t may be a typing error. The reply that a server has another role is never taken for one.
func (svc *service) excuses(t *target) bool {
	return svc.trial.checks[*t.Check] && t.cause != healthcheck.CauseOtherRole
}

// adoptTrial copies from the active director that server j is spared. A director that has started after the change does not know which
// checks are new, and assumes that they are those that have not passed here.
func (svc *service) adoptTrial(j int) {
	if svc.trial.checks == nil {
		svc.trial = trial{checks: make(map[spec.Check]bool), spared: make(map[ipvs.DestKey]bool)}
		for _, c := range svc.spec.Checks {
			svc.trial.checks[c] = true
		}
	}
	svc.trial.spared[svc.spec.RealServers[j].DestKey] = true
}
