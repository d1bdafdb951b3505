package apiserver

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

// stateTimes records when real servers entered their current states. It only has entries for the services that have changed since the
// start.
type stateTimes struct {
	mu    sync.Mutex // guards the following fields
	spec  *spec.Spec // the latest; nil before the first
	times serviceTimes
}

// serviceTimes has the times of the real servers by service. Its maps are never modified.
type serviceTimes struct {
	first   time.Time // of the first specification, which applies to all services that are not in changed
	changed map[ipvs.Key]changedService
}

// changedService has the times of a service that was added or changed after the first specification.
type changedService struct {
	added time.Time                 // applies to all real servers that are not in later
	later map[serverState]time.Time // may be nil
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
	if t, ok := times.later[k]; ok {
		return t, true
	}
	return times.added, !times.added.IsZero() && k.state != api.Out
}

// change returns the times after a change of the service.
func (c changedService) change(was, next *spec.Service, now time.Time) changedService {
	before, after := *was, *next
	before.RealServers, after.RealServers = listdiff.Trim(was.RealServers, next.RealServers)
	changed := make(map[ipvs.DestKey]bool)
	for _, r := range slices.Concat(before.RealServers, after.RealServers) {
		changed[r.DestKey] = true
	}
	out, affected := changedService{added: c.added, later: make(map[serverState]time.Time)}, make(map[serverState]time.Time)
	for k, t := range c.later {
		if changed[k.server] || k.state == api.Out {
			affected[k] = t
		} else {
			out.later[k] = t
		}
	}
	affected = updateTimes(affected, &spec.Spec{Services: []spec.Service{before}}, c.added)
	for k, t := range updateTimes(affected, &spec.Spec{Services: []spec.Service{after}}, now) {
		if !t.Equal(c.added) || k.state == api.Out {
			out.later[k] = t
		}
	}
	return out
}

// update processes a specification that is passed to the controller, with the members of its pools.
func (a *stateTimes) update(full *spec.Spec) { a.updateAt(full, time.Now()) }

func (a *stateTimes) updateAt(full *spec.Spec, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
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
	for i := range full.Services {
		svc := &full.Services[i]
		was := removed[svc.Key]
		delete(removed, svc.Key)
		if was == nil {
			changed[svc.Key] = changedService{added: now}
		} else if !was.Equal(svc) {
			changed[svc.Key] = a.times.service(svc.Key).change(was, svc, now)
		}
	}
	for k := range removed {
		delete(changed, k)
	}
	a.times.changed = changed
}

// all returns the recorded times.
func (a *stateTimes) all() serviceTimes {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.times
}
