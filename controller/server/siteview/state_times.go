package siteview

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/specfeed"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

// stateTimes records when real servers entered their current states. It only has entries for the services that have changed since the
// start.
type stateTimes struct {
	mu    sync.Mutex        // guards the following fields
	last  *specfeed.Version // the latest that was processed
	spec  *spec.Spec        // the latest that the director has passed to its controller while it runs; nil before the first
	times serviceTimes
}

// serviceTimes has the times of the real servers by service. Its maps are never modified.
type serviceTimes struct {
	first   time.Time // of the first specification, which applies to all services that are not in changed
	changed map[ipvs.Key]changedService
}

// changedService has the times of a service that was added or changed after the first specification.
type changedService struct {
	added time.Time    // applies to all real servers that are not in later
	later *serverTimes // may be nil; services with the same history share it
}

// serverTimes has the last change of state of some real servers.
type serverTimes map[ipvs.DestKey]stateChange

type stateChange struct {
	state string
	at    time.Time
}

// timesChange is a call of [serverTimes.change].
type timesChange struct {
	from      *serverTimes
	was, next listdiff.ID[spec.RealServer]
	pooled    bool
}

// service returns the times of a service.
func (s *serviceTimes) service(k ipvs.Key) changedService {
	if times, changed := s.changed[k]; changed {
		return times
	}
	return changedService{added: s.first}
}

// of returns when a real server entered its current state.
func (s *serviceTimes) of(k serverState) (t time.Time, ok bool) {
	times := s.service(k.service)
	if times.later != nil && (*times.later)[k.server].state == k.state {
		return (*times.later)[k.server].at, true
	}
	return times.added, !times.added.IsZero() && k.state != api.Out
}

// change returns the times after a change of the real servers. Removed ones only remain while a pool can add them again. t may be nil.
func (t *serverTimes) change(was, next []spec.RealServer, pooled bool, now time.Time) *serverTimes {
	out := make(serverTimes)
	if t != nil {
		out = maps.Clone(*t)
	}
	was, next = listdiff.Trim(was, next)
	states := make(map[ipvs.DestKey]string, len(was))
	for i := range was {
		states[was[i].DestKey] = intendedState(was[i].InForce())
	}
	for i := range next {
		k, state := next[i].DestKey, intendedState(next[i].InForce())
		if state != states[k] {
			out[k] = stateChange{state, now}
		}
		delete(states, k)
	}
	for k := range states {
		out[k] = stateChange{api.Out, now}
	}
	maps.DeleteFunc(out, func(_ ipvs.DestKey, c stateChange) bool {
		return c.state == api.Out && (!pooled || now.Sub(c.at) > clusterconf.MaxForgetAfter)
	})
	return &out
}

// updateAt records the changes that a specification has made. The caller holds mu.
func (a *stateTimes) updateAt(full *spec.Spec, now time.Time) {
	before := a.spec
	a.spec = full
	if before == nil {
		a.times.first = now
		return
	}
	removed := make(map[ipvs.Key]*spec.Service, len(before.Services))
	for i := range before.Services {
		removed[before.Services[i].Key] = &before.Services[i]
	}
	changed := make(map[ipvs.Key]changedService, len(a.times.changed))
	maps.Copy(changed, a.times.changed)
	results := make(map[timesChange]*serverTimes)
	for i := range full.Services {
		svc := &full.Services[i]
		was := removed[svc.Key]
		delete(removed, svc.Key)
		if was == nil {
			changed[svc.Key] = changedService{added: now}
		} else if !was.Equal(svc) {
			times := a.times.service(svc.Key)
			c := timesChange{times.later, listdiff.IDOf(was.RealServers), listdiff.IDOf(svc.RealServers), svc.Pool != ""}
			if results[c] == nil {
				results[c] = times.later.change(was.RealServers, svc.RealServers, c.pooled, now)
			}
			changed[svc.Key] = changedService{times.added, results[c]}
		}
	}
	for k := range removed {
		delete(changed, k)
	}
	a.times.changed = changed
}

// all returns the recorded times, up to the newest specification.
func (a *stateTimes) all() serviceTimes {
	times, _ := a.catchUp()
	return times
}

// catchUp processes all new specifications. It returns the times, and a channel that is closed when there is another one.
func (a *stateTimes) catchUp() (serviceTimes, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for v := a.last.Next(); v != nil; v = v.Next() {
		a.last = v
		a.updateAt(v.Spec, v.Time)
	}
	return a.times, a.last.Replaced()
}

// follow processes the specifications as they arrive, until ctx ends, so that the old ones do not stay in memory.
func (a *stateTimes) follow(ctx context.Context) {
	for {
		_, replaced := a.catchUp()
		select {
		case <-ctx.Done():
			return
		case <-replaced:
		}
	}
}
