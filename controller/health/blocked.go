package health

import (
	"errors"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/exhausted"
)

// starvedEvery is the minimum interval of log messages about checks that cannot run.
const starvedEvery = time.Minute

// BlockedCheck is a check that this host cannot run for at least one real server.
type BlockedCheck struct {
	Service *spec.Service
	Check   *spec.Check
	Err     error
	Since   time.Time
}

// cannotRun records whether a probe failed because of this host, and reports whether its result must be ignored.
func (e *Engine) cannotRun(t *target, err error, now time.Time) bool {
	_, forbidden := errors.AsType[*spec.ForbiddenError](err)
	_, missing := errors.AsType[*healthcheck.SetupError](err)
	ignored := forbidden || err != nil && exhausted.Is(err)
	if !ignored && !missing {
		t.blocked.Store(nil)
		return false
	}
	b := &BlockedCheck{Check: t.Check, Err: err, Since: now}
	if before := t.blocked.Load(); before != nil {
		b.Since = before.Since
	}
	t.blocked.Store(b)
	e.everBlocked.Store(true)
	if !ignored {
		return false
	}
	if forbidden && t.track.State == Unknown && !t.Check.SelectsRole { // otherwise the service would have no servers after a reboot
		t.track = Track{State: Up, Since: now}
		for _, svc := range t.users {
			e.dirty[svc.spec.Key] = true
		}
	}
	if now.Sub(e.starved) >= starvedEvery {
		e.starved = now
		e.log.Error("cannot run health checks; the state of real servers is kept", "error", err)
	}
	return true
}

// Blocked returns the checks whose last probe could not run, each with its oldest failure, in no particular order.
func (e *Engine) Blocked() (out []BlockedCheck) {
	if !e.everBlocked.Load() {
		return nil
	}
	for _, svc := range *e.checked.Load() {
		oldest := make(map[*spec.Check]*BlockedCheck)
		for _, targets := range svc.targets {
			for _, t := range targets {
				if b := t.blocked.Load(); b != nil && (oldest[b.Check] == nil || b.Since.Before(oldest[b.Check].Since)) {
					oldest[b.Check] = b
				}
			}
		}
		for _, b := range oldest {
			out = append(out, BlockedCheck{svc.spec, b.Check, b.Err, b.Since})
		}
	}
	return out
}
