package health

import (
	"maps"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/ipvs"
)

// ejected has the reasons why real servers are ejected, by service.
type ejected = map[ipvs.Key]map[ipvs.DestKey]string

// SetEjected marks real servers down although their checks pass, with a reason for each. They keep their connections, because no check
// confirms the failure. The maps must not be modified later.
func (e *Engine) SetEjected(servers map[ipvs.Key]map[ipvs.DestKey]string) {
	e.mu.Lock()
	same := maps.EqualFunc(e.ejected, servers, maps.Equal)
	e.ejected = servers
	e.mu.Unlock()
	if !same {
		e.signal()
	}
}

// updateEjected applies the servers from [Engine.SetEjected].
func (e *Engine) updateEjected() {
	e.mu.Lock()
	next := e.ejected
	e.mu.Unlock()
	for _, services := range []ejected{e.out, next} {
		for k := range services {
			if e.services[k] != nil && !maps.Equal(e.out[k], next[k]) {
				e.dirty[k] = true
			}
		}
	}
	e.out = next
}

// withEjection marks an ejected server down, unless another director decides about it.
func (e *Engine) withEjection(service ipvs.Key, server ipvs.DestKey, x finding, now time.Time) finding {
	why := e.out[service][server]
	if why == "" || x.State == Down || e.others.of(service, server).State != Unknown {
		return x
	}
	return finding{Track{State: Down, Since: now, Reason: why}, healthcheck.CauseEjected}
}
