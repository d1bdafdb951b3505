package apiserver

import (
	"maps"
	"sync"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/controller/spec"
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
	changed map[ipvs.Key]map[serverState]time.Time
}

// of returns when a real server entered a state.
func (s *serviceTimes) of(k serverState) (t time.Time, ok bool) {
	if times, changed := s.changed[k.service]; changed {
		t, ok = times[k]
		return t, ok
	}
	return s.first, !s.first.IsZero() && k.state != api.Out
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
	changed := make(map[ipvs.Key]map[serverState]time.Time, len(a.times.changed))
	maps.Copy(changed, a.times.changed)
	for i := range full.Services {
		svc := &full.Services[i]
		was := removed[svc.Key]
		delete(removed, svc.Key)
		if was != nil && was.Equal(svc) {
			continue
		}
		times, known := changed[svc.Key]
		if was != nil && !known {
			times = updateTimes(nil, &spec.Spec{Services: []spec.Service{*was}}, a.times.first)
		}
		changed[svc.Key] = updateTimes(times, &spec.Spec{Services: full.Services[i : i+1]}, now)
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
