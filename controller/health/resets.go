package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// Fault is a point on the scale of failures. Directors exchange its values.
type Fault uint8

// The scale of failures, from the mildest.
const (
	FaultNone    Fault = iota // the checks pass, but the server is held down or ejected
	FaultRejects              // it refuses or closes new connections at the port of the service
	FaultFails                // it replies wrongly or too late
	FaultLost                 // nothing on its host replies, and no agent sends heartbeats
)

// resetGrace is how long a fault must last before connections are reset. Snapshots, and restarts of a network or an application, take less.
const resetGrace = 10 * time.Second

// resetDelay returns how long a fault must last before the connections of a server are reset; resets is false if they never are.
func resetDelay(rule spec.ResetRule, f Fault) (delay time.Duration, resets bool) {
	switch rule {
	case spec.ResetAlways:
		return 0, true
	case spec.ResetIfFailed:
		return resetGrace, f >= FaultFails
	case spec.ResetIfLost:
		return resetGrace, f == FaultLost
	default:
		return 0, false
	}
}

// faultStart is the beginning of a fault that resets connections if it lasts.
type faultStart struct {
	seen time.Time // when the server was down and no safeguard applied
	lost time.Time // see [confirmation.lostSince]; zero unless the host has been lost all the time
}

// markRetained sets [Verdict.Fault] and [Verdict.Retained] in out, which replaces before. It follows [Engine.markProvisional], whose
// resets it delays or omits.
func (e *Engine) markRetained(svc *service, before, out *Service, now time.Time) {
	previous := svc.faultsSince
	svc.faultsSince = nil
	rule := svc.spec.Resets()
	var c *confirmation
	for j := range svc.inputs {
		k := svc.inputs[j].Key
		v := out.Servers[k]
		if v.State != Down || rule == spec.ResetAlways {
			continue
		}
		switch remote := e.others.of(svc.spec.Key, k); {
		case remote.State != Unknown:
			v.Fault, v.Retained = remote.Fault, remote.Retained
		case rule == spec.ResetNever:
			v.Retained = !v.Provisional
		case !before.wasRemoved(k):
			if c == nil {
				c = e.newConfirmation(svc, now)
				c.blind = out.Panics && !slices.ContainsFunc(svc.inputs, func(in Input) bool { return in.Late })
			}
			v.Fault = c.faultOf(j)
			start, known := previous[k]
			if !known {
				start.seen = now
			}
			if v.Fault != FaultLost {
				start.lost = time.Time{}
			} else if !known && !before.wasSafeguarded(k) {
				start.lost = c.lostSince(j)
			}
			due := c.resetIsDue(j, &v, start)
			if due && svc.hosts != nil { // the probes of the host confirm the failure, which checks with a long timeout do much later
				v.Provisional = false
				v.Memory.countFlap()
			}
			v.Retained = !v.Provisional && !due
		}
		out.Servers[k] = v
	}
}

// wasRemoved reports whether a server is down, and its connections have been reset. s may be nil.
func (s *Service) wasRemoved(k ipvs.DestKey) bool {
	if s == nil {
		return false
	}
	v := s.Servers[k]
	return v.State == Down && !v.Provisional && !v.Retained
}

// wasSafeguarded reports whether a safeguard may have protected a server whose fault has no [faultStart]. s may be nil.
func (s *Service) wasSafeguarded(k ipvs.DestKey) bool {
	if s == nil {
		return true
	}
	v := s.Servers[k]
	return s.Panics || v.Kept || v.Fault == FaultLost
}

// faultOf returns the fault of server j, which is down.
func (c *confirmation) faultOf(j int) Fault {
	switch svc := c.service; {
	case svc.inputs[j].State != Down, svc.inputs[j].Cause == healthcheck.CauseEjected:
		return FaultNone
	case svc.spec.KeepsRejecting() && svc.onlyRejects(j):
		return FaultRejects
	case c.isLost(j):
		return FaultLost
	}
	return FaultFails
}

// resetIsDue reports whether the fault of server j has lasted long enough for a reset, and requests missing probes. The time starts again
// after any safeguard, and on a director that has taken over.
func (c *confirmation) resetIsDue(j int, v *Verdict, start faultStart) bool {
	svc := c.service
	delay, resets := resetDelay(svc.spec.Resets(), v.Fault)
	safeguarded := v.Kept || c.blind || slices.ContainsFunc(svc.targets[j], func(t *target) bool { return t.fenced && t.history.silent })
	if !resets || safeguarded {
		return false
	}
	deadline := cmp.Or(start.lost, start.seen).Add(delay)
	if svc.faultsSince == nil {
		svc.faultsSince = make(map[ipvs.DestKey]faultStart)
	}
	svc.faultsSince[svc.inputs[j].Key] = start
	if svc.hosts != nil {
		return c.reachesOthers(start.seen) && c.failsAt(svc.hosts[j], deadline)
	}
	return slices.ContainsFunc(svc.targets[j], func(t *target) bool {
		rejects := t.history.rejected && svc.spec.ChecksOwnPort(t.Check, svc.inputs[j].Key)
		return t.track.State == Down && !rejects && c.failsAt(t, deadline)
	})
}

// failsAt reports whether the last probe of t has failed, and ended at the deadline or later. Otherwise it schedules such a probe.
func (c *confirmation) failsAt(t *target, deadline time.Time) bool {
	c.probedSince(t, deadline)
	return t.history.failures > 0 && !t.history.ended.Before(deadline)
}

// reachesOthers reports whether panic mode can no longer explain a silence that began at a time.
func (c *confirmation) reachesOthers(since time.Time) bool {
	if c.witness == nil {
		return !c.falling
	}
	return c.probedSince(c.witness, since)
}
