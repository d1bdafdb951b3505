package health

import (
	"cmp"
	"errors"
	"syscall"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
)

// causeOf returns the cause for the error of a probe at a place; "" for nil.
func causeOf(err error, at *spec.Place) healthcheck.Cause {
	if err == nil {
		return ""
	}
	_, timeout := errors.AsType[*healthcheck.TimeoutError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return healthcheck.CauseRefused
	case healthcheck.IsReply(err):
		return healthcheck.CauseBadReply
	case timeout && at.Via.Addr.IsValid():
		return healthcheck.CauseTimeoutAtVIP
	case timeout:
		return healthcheck.CauseTimeout
	}
	return healthcheck.CauseError
}

// finding is the state of a real server according to all its checks.
type finding struct {
	Track
	cause healthcheck.Cause // of Reason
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
		outweighsRole := v.cause == healthcheck.CauseOtherRole && t.cause != healthcheck.CauseOtherRole
		switch {
		case x.State == Down && (v.State != Down || outweighsRole):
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
	hadOtherRole := before.State == Down && before.Cause == healthcheck.CauseOtherRole
	excused := now.Cause == healthcheck.CauseOtherRole || now.Cause == healthcheck.CauseHeldDown || now.Cause == healthcheck.CauseDirectorHung
	return hadOtherRole && now.State == Down && !excused
}

// reportedGone reports whether a cause already says that the host of a server, or its listener, no longer exists.
func reportedGone(cause healthcheck.Cause) bool {
	return cause == healthcheck.CauseHostGone || cause == healthcheck.CauseListenerGone
}
