package health

import (
	"maps"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// SetDelegated sets the state of the services whose groups other directors hold; nil if there are none. It is used while this director is
// active, instead of its own results. Like a standby, it then probes the real servers at their own addresses.
func (e *Engine) SetDelegated(v View) {
	e.mu.Lock()
	e.delegated, e.delegatedSet = v, true
	e.mu.Unlock()
	e.signal()
}

// decides reports whether the results of this director determine the state of a service.
func (e *Engine) decides(k ipvs.Key) bool { return e.leads && e.others[k] == nil }

// delegate applies the argument of SetDelegated. A service that is no longer delegated continues from its last shared state.
func (e *Engine) delegate(v View) {
	before := e.others
	taken := maps.Clone(before)
	maps.DeleteFunc(taken, func(k ipvs.Key, _ *Service) bool { return v[k] != nil })
	if len(taken) > 0 {
		e.follow(taken)
		e.forgetResults(taken)
	}
	e.follow(v)
	if (e.path || len(e.paths) > 0) && (len(taken) > 0 || len(v) != len(before)) { // only the holder probes the VIP and new paths
		e.assign(e.current, e.path, time.Now())
	}
}

// forgetResults discards the results that the checks of the services in v have collected towards a change of state.
func (e *Engine) forgetResults(v View) {
	for k := range v {
		svc := e.services[k]
		for j := 0; svc != nil && j < len(svc.targets); j++ {
			for _, t := range svc.targets[j] {
				if t.track.State == Up {
					t.track = Track{State: Up, Since: t.track.Since}
				}
			}
		}
	}
}
