package health

import (
	"cmp"
	"errors"
	"syscall"
	"time"

	"github.com/drover-lb/drover/api/spec"
)

// Cause identifies for programs why a probe failed or a real server is down. Later versions may add causes.
type Cause string

// Causes of failures.
const (
	CauseRefused      Cause = "refused"        // the port is closed
	CauseBadReply     Cause = "bad_reply"      // the server replied, but not as expected
	CauseTimeout      Cause = "timeout"        // no reply at the server's own address
	CauseTimeoutAtVIP Cause = "timeout_at_vip" // no reply at the VIP, which the server may lack
	CauseError        Cause = "error"          // any other failure of a probe, such as a missing route
	CauseNotListening Cause = "not_listening"  // the agent reports that no process listens on the port
	CauseListenerGone Cause = "listener_gone"  // the same, for a service without checks
	CauseHostGone     Cause = "host_gone"      // probes fail, and the heartbeats of the agent have stopped
	CauseHeldDown     Cause = "held_down"      // probes succeed again, but flap_hold has not passed
	CauseDirectorHung Cause = "director_hung"  // probes succeed again, but the table of a hung director on its host still forwards
	CauseEjected      Cause = "ejected"        // probes succeed, but its clients have failed
	CauseOtherRole    Cause = "other_role"     // only checks that select a role fail, and the server replies to them
)

// TimeoutError is returned by a [Prober] if the real server did not reply in time.
type TimeoutError struct{ After time.Duration }

func (e *TimeoutError) Error() string { return "no answer within " + e.After.String() }

// causeOf returns the cause for the error of a probe at a place; "" for nil.
func causeOf(err error, at *spec.Place) Cause {
	if err == nil {
		return ""
	}
	_, timeout := errors.AsType[*TimeoutError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return CauseRefused
	case isReply(err):
		return CauseBadReply
	case timeout && at.Via.Addr.IsValid():
		return CauseTimeoutAtVIP
	case timeout:
		return CauseTimeout
	}
	return CauseError
}

// finding is the state of a real server according to all its checks.
type finding struct {
	Track
	cause Cause // of Reason
}

// worst returns the worst state of a server's targets.
func worst(targets []*target) finding {
	v := finding{Track: Track{State: Up}}
	for _, t := range targets {
		x := &t.track
		reason := ""
		if x.Reason != "" {
			reason = "the " + string(t.Check.Kind) + " check of " + t.Place.To.String() + " failed (" + x.Reason + ")"
		} else if x.State == Down {
			reason = "it was down on the previous active director, and has yet to pass its checks here"
		}
		switch {
		case x.State == Down && (v.State != Down || v.cause == CauseOtherRole && t.cause != CauseOtherRole):
			v = finding{Track{State: Down, Since: x.Since, Reason: reason}, t.cause}
		case x.State == Down:
		case x.State == Unknown && v.State == Up:
			v = finding{Track{State: Unknown, Reason: reason}, t.cause}
		case v.State == Up:
			if x.Since.After(v.Since) {
				v.Since = x.Since
			}
			v.Reason, v.cause = cmp.Or(v.Reason, reason), cmp.Or(v.cause, t.cause)
		}
	}
	return v
}

// lostRole reports whether a server that was down because it had another role has now failed.
func lostRole(before, now *Verdict) bool {
	return before.State == Down && now.State == Down && before.Cause == CauseOtherRole && now.Cause != CauseOtherRole &&
		now.Cause != CauseHeldDown && now.Cause != CauseDirectorHung
}
