package health

import (
	"container/heap"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// targetKey is a [healthcheck.Target] whose check is shared with all equal ones: a check is several times as large as the state of a probe.
type targetKey struct {
	Check *spec.Check // from [Engine.intern]
	Place spec.Place
	// tolerant is [spec.Service.ToleratesShortFaults].
	tolerant bool
}

// assign creates the targets of the current spec, which replaces previous. Unchanged targets keep their state, as do those for which only
// the path changes. Unless rerouted is set, unchanged services are kept as a whole.
func (e *Engine) assign(previous *spec.Spec, rerouted bool, now time.Time) {
	former := make(map[ipvs.Key]*spec.Service, len(previous.Services))
	for i := range previous.Services {
		former[previous.Services[i].Key] = &previous.Services[i]
	}
	for t := range e.targets.all() {
		clear(t.users)
		t.users, t.newPath, t.anycast, t.delaysReset = t.users[:0], false, false, true
	}
	before, twins := e.services, make(twinIndex)
	e.services, e.follows = make(map[ipvs.Key]*service, len(before)), false
	for i := range e.current.Services {
		s := &e.current.Services[i]
		if !s.Checked() {
			continue
		}
		svc := before[s.Key]
		key, shareable := e.twinKey(s)
		if svc == nil || rerouted || !svc.spec.Equal(s) || len(svc.trial.checks)+len(svc.paths)+len(e.paths[s.Key]) > 0 || s.Adaptive.On {
			svc = e.newService(s, former[s.Key], svc, twins.find(key, s), now)
			e.dirty[s.Key] = true
		}
		if shareable {
			twins[key] = svc
		}
		svc.spec, svc.sourced = s, e.current.InSource(s.Addr)
		svc.register()
		e.services[s.Key], e.follows = svc, e.follows || s.Adaptive.On
	}
	maps.DeleteFunc(e.dirty, func(k ipvs.Key, _ bool) bool { return e.services[k] == nil })
	e.marks.assign(e.sweep())
	e.budget.reset(e.targets)
	private := e.marks.table()
	e.private.Store(&private)
	e.publish()
	e.fresh = true
	e.pacer.skipPause()
}

// newService returns the state of s, which replaces old. before is the state of old. old, before and twin may be nil.
func (e *Engine) newService(s, old *spec.Service, before, twin *service, now time.Time) *service {
	svc := &service{spec: s, pool: &pool{}}
	if s.Adaptive.On {
		svc.inputs = make([]Input, len(s.RealServers))
	}
	if before != nil {
		svc.pool, svc.adaptive, svc.suspicions = before.pool, before.adaptive, before.suspicions
		svc.faultsSince = before.faultsSince
	}
	svc.trial = newTrial(s, old, before)
	svc.set(s)
	svc.hosts = e.hostTargets(s, now)
	svc.paths = e.newPathTrials(s, before, now)
	if twin != nil && (before == nil || len(before.paths) == 0) { // otherwise its targets inherit the state of a former path
		svc.targets, svc.within = twin.targets, twin.within
		svc.hasTwin, twin.hasTwin = true, true
		return svc
	}
	svc.targets = make([][]*target, len(s.RealServers))
	tolerant := s.ToleratesShortFaults()
	for k := range s.Checks {
		c := e.intern(&s.Checks[k])
		svc.within = max(svc.within, minWithin, 2*(c.Interval+time.Duration(c.Fall)*(c.Fast+c.Timeout)))
		for j := range s.RealServers {
			d := e.paths[s.Key].InUse(&s.RealServers[j].Destination)
			t := e.target(targetKey{c, s.Place(c, e.checkPath(s.Key, c, &d), &d), tolerant}, now)
			if t.track.State == Unknown {
				t.inherit(before, s.RealServers[j].DestKey)
			}
			svc.targets[j] = append(svc.targets[j], t)
		}
	}
	return svc
}

// register adds the service to the users of its targets.
func (svc *service) register() {
	all := slices.Clip(svc.targets)
	if svc.hosts != nil {
		all = append(all, svc.hosts)
	}
	for i := range svc.paths {
		all = append(all, svc.paths[i].from, svc.paths[i].to)
	}
	delaysReset := svc.spec.Resets() == spec.ResetIfFailed
	for _, targets := range all {
		for _, t := range targets {
			t.delaysReset = t.delaysReset && delaysReset
			if n := len(t.users); n == 0 || t.users[n-1] != svc {
				t.users, t.anycast = append(t.users, svc), t.anycast || svc.spec.Everywhere
			}
		}
	}
}

// intern returns the copy of c that all targets with an equal check share.
func (e *Engine) intern(c *spec.Check) *spec.Check {
	shared := e.checks[*c]
	if shared == nil {
		shared = new(*c)
		e.checks[*c] = shared
	}
	return shared
}

// target returns the target for a key, and creates it if necessary, with its first probe at due.
func (e *Engine) target(key targetKey, due time.Time) *target {
	t := e.targets.find(key)
	if t == nil {
		t = &target{targetKey: key, due: due, queued: true, weight: healthcheck.AsConfigured, delaysReset: true}
		e.targets.add(t)
	}
	return t
}

// sweep removes the targets and checks without users, and builds the queue. It returns the real servers that need a private service.
func (e *Engine) sweep() map[via]bool {
	used, checks := make(map[via]bool), make(map[*spec.Check]bool, len(e.checks))
	clear(e.queue)
	e.queue = e.queue[:0]
	e.targets.deleteFunc(func(t *target) bool {
		t.gone = len(t.users) == 0
		return t.gone
	})
	for t := range e.targets.all() {
		checks[t.Check] = true
		if t.queued {
			e.queue = append(e.queue, t)
		}
		if e.byTable(&t.Place) {
			used[viaOf(t.Place)] = true
		}
	}
	heap.Init(&e.queue)
	maps.DeleteFunc(e.checks, func(_ spec.Check, c *spec.Check) bool { return !checks[c] })
	return used
}

// inherit copies the state of the same check of the same server with another path, if there was one. before may be nil.
func (t *target) inherit(before *service, k ipvs.DestKey) {
	for j := 0; before != nil && j < len(before.spec.RealServers); j++ {
		if before.spec.RealServers[j].DestKey != k {
			continue
		}
		for _, old := range before.targets[j] {
			if old.Check == t.Check {
				t.track = Track{State: old.track.State, Since: old.track.Since, Reason: old.track.Reason}
				t.replied, t.late, t.cause = old.replied, old.late, old.cause
				return
			}
		}
	}
}
