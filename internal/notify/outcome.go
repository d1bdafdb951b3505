package notify

import (
	"errors"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
)

// Outcome is what an attempt has achieved.
type Outcome int

// Outcomes of an attempt.
const (
	Accepted Outcome = iota
	// Unconfirmed means that the sink has reported a failure, but may have passed the event on.
	Unconfirmed
	// Undelivered means that the event has surely not arrived.
	Undelivered
)

// rejectedError means that the sink will never accept the events.
type rejectedError struct{ err error }

func (r *rejectedError) Error() string { return r.err.Error() }
func (r *rejectedError) Unwrap() error { return r.err }

// retryLaterError means that the sink wants a retry after some time.
type retryLaterError struct {
	err   error
	after time.Duration
}

func (l *retryLaterError) Error() string { return l.err.Error() }
func (l *retryLaterError) Unwrap() error { return l.err }

// unconfirmedError means that the events may have arrived.
type unconfirmedError struct{ err error }

func (u *unconfirmedError) Error() string { return u.err.Error() }
func (u *unconfirmedError) Unwrap() error { return u.err }

func outcomeOf(err error) Outcome {
	if err == nil {
		return Accepted
	}
	if _, ok := errors.AsType[*unconfirmedError](err); ok {
		return Unconfirmed
	}
	return Undelivered
}

// fate is what a queue does with an event after an attempt.
type fate int

const (
	retried fate = iota
	dropped
	// handedBack events leave the queue without being lost: the sink has them, or their pager decides when to try again.
	handedBack
)

func fateOf(e *Event, err error, retryFor time.Duration, now time.Time) fate {
	_, rejected := errors.AsType[*rejectedError](err)
	switch {
	case err == nil:
		return handedBack
	case rejected, now.Sub(e.Time) >= retryFor:
		return dropped
	case e.Kind == notifyconf.Incident && outcomeOf(err) == Unconfirmed:
		return handedBack
	}
	return retried
}
