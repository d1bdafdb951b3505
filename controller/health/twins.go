package health

import (
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

// Twins are services with the same real servers and the same probes, like most Services of a Kubernetes cluster. They share their list of
// targets. While their states are equal too, they share one evaluation and its result, so that neither time nor memory grows with the
// number of services times the number of servers.

// twinIndex finds twins while targets are assigned. It has the last service for each key.
type twinIndex map[twinKey]*service

// twinKey is equal for twins, and rarely for other services.
type twinKey struct {
	server   ipvs.DestKey
	servers  int
	check    *spec.Check
	tolerant bool
}

// twinKey returns the key of s. ok is false if its probes may depend on more than its checks and real servers.
func (e *Engine) twinKey(s *spec.Service) (k twinKey, ok bool) {
	usesVIP := func(c spec.Check) bool { return c.Path != spec.PathRIP || c.Kind == checks.ScriptKind }
	if len(s.RealServers) == 0 || len(s.Checks) == 0 {
		return k, false
	}
	if s.MultiPort() || len(e.paths[s.Key]) > 0 || slices.ContainsFunc(s.Checks, usesVIP) {
		return k, false
	}
	return twinKey{s.RealServers[0].DestKey, len(s.RealServers), e.intern(&s.Checks[0]), s.ToleratesShortFaults()}, true
}

// find returns a twin of s, which has the key k; nil if none is known.
func (x twinIndex) find(k twinKey, s *spec.Service) *service {
	twin := x[k]
	if twin == nil || !slices.Equal(twin.spec.Checks, s.Checks) || !listdiff.Equal(twin.spec.RealServers, s.RealServers) {
		return nil
	}
	return twin
}

// premises has all inputs of an evaluation that can differ between twins.
type premises struct {
	targets *[]*target // identifies the twins
	// last identifies the state of the pool and the suspicions: services only share a result if these are equal.
	last    *Service
	viewed  *Service
	rules   spec.Health
	settled bool
	sourced bool
	anycast bool
	minimum int
	resets  spec.ResetRule
}

// premisesOf returns the premises for evaluating a twin. ok is false if it has inputs of its own.
func (r *round) premisesOf(svc *service) (p premises, ok bool) {
	e, k := r.engine, svc.spec.Key
	switch remote := e.others[k]; {
	case svc.spec.Adaptive.On, r.agentReports:
	case len(svc.trial.checks)+len(svc.pool.adopted)+len(e.out[k]) > 0:
	case remote != nil && len(remote.Servers) > 0:
	default:
		return premises{targets: &svc.targets[0], last: svc.pool.last, viewed: r.old[k], rules: svc.spec.Reaction(),
			settled: svc.pool.settled(r.now), sourced: svc.sourced, anycast: svc.spec.Everywhere, minimum: svc.spec.MinServers,
			resets: svc.spec.Resets()}, true
	}
	return p, false
}

// copyState gives svc the state of a twin that was evaluated at now.
func (svc *service) copyState(twin *service, now time.Time) {
	svc.pool.start(now)
	svc.pool.last, svc.pool.modes, svc.suspicions, svc.next = twin.pool.last, twin.pool.modes, twin.suspicions, twin.next
	svc.faultsSince = twin.faultsSince
}

// sameState reports whether two evaluated twins have reached the same state from different ones.
func (svc *service) sameState(twin *service) bool {
	a, b := svc.pool.last, twin.pool.last
	sameModes := svc.pool.modes == twin.pool.modes && a.Sorry == b.Sorry && a.Paths.equal(b.Paths)
	sameTimers := maps.Equal(svc.suspicions, twin.suspicions) && maps.Equal(svc.faultsSince, twin.faultsSince)
	return sameModes && sameTimers && maps.Equal(a.Servers, b.Servers)
}
