package healthcheck

import (
	"errors"
	"time"
)

// ReplyError is a failed probe to which the real server has replied, for example with status 503 or a refused connection. A reply proves
// that the network of this host works, so by default panic mode does not keep such a server. A [Prober] wraps these failures in it; all
// other errors count as the absence of a reply.
type ReplyError struct{ Err error }

func (e *ReplyError) Error() string { return e.Err.Error() }

func (e *ReplyError) Unwrap() error { return e.Err }

// IsReply reports whether err is a [*ReplyError].
func IsReply(err error) bool {
	var reply *ReplyError
	return errors.As(err, &reply)
}

// DeclinedError is a [ReplyError] in which the program itself has replied, for example with status 503, as opposed to a refused or broken
// connection. A [Prober] puts it inside the ReplyError.
type DeclinedError struct{ Err error }

func (e *DeclinedError) Error() string { return e.Err.Error() }

func (e *DeclinedError) Unwrap() error { return e.Err }

// Declined lets packages recognise the error without importing this one.
func (e *DeclinedError) Declined() bool { return true }

// Declined reports whether err is a [*DeclinedError].
func Declined(err error) bool {
	_, ok := errors.AsType[*DeclinedError](err)
	return ok
}

// RejectedError is a [ReplyError] in which the server has refused or closed a TCP connection, or has greeted it with an error. Its
// established connections may still work. A [Prober] puts it inside the ReplyError.
type RejectedError struct{ Err error }

func (e *RejectedError) Error() string { return e.Err.Error() }

func (e *RejectedError) Unwrap() error { return e.Err }

// StalledError is a probe whose timeout has expired after the server accepted its connection.
type StalledError struct {
	Text string // how far the probe got
	Err  error
}

func (e *StalledError) Error() string { return e.Text }

func (e *StalledError) Unwrap() error { return e.Err }

// SetupError means that this host lacks the program, the user or a file of a check. The probe fails, and is also a [BlockedCheck], so
// that a standby reports it before it takes over.
type SetupError struct{ Err error }

func (e *SetupError) Error() string { return e.Err.Error() }

func (e *SetupError) Unwrap() error { return e.Err }

// TimeoutError is returned by a [Prober] if the real server did not reply in time.
type TimeoutError struct{ After time.Duration }

func (e *TimeoutError) Error() string { return "no answer within " + e.After.String() }

// TableError is returned by a [Prober] that can reach VIPs through real servers itself ([Options].Direct), but not through this one: its
// probes must use IPVS. The error does not affect the state of the server.
type TableError struct{ Why error }

func (e *TableError) Error() string { return e.Why.Error() }

func (e *TableError) Unwrap() error { return e.Why }

// ErrNotAsked is returned by a [Prober] that had no time left for the probe itself. It does not affect the state of the server, which is
// probed again immediately.
var ErrNotAsked = errors.New("the probe was not sent yet")
