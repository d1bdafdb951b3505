package admin

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
)

// Outcome is the result of a change that has not come into force, as far as known.
type Outcome string

const (
	NotMade Outcome = "not made"
	Unknown Outcome = "unknown" // it may be in force, or come into force later
)

// Code identifies an error for programs.
type Code string

// LeaderChanged means that the director is not the active one, and has changed nothing.
const LeaderChanged Code = "leader_changed"

// AddressInUse means that new VIPs of a source are in use.
const AddressInUse Code = "address_in_use"

// Unsupported means that the request needs an operation that is not in the daemon's [Daemon.Operations].
const Unsupported Code = "unsupported"

// UnknownServer means that no service or pool has the real server of a drain.
const UnknownServer Code = "unknown_server"

// Busy means that too many other changes are waiting. The request may be repeated.
const Busy Code = "busy"

// Error is returned by a daemon that did not execute a request, or does not know whether it did.
type Error struct {
	Status  int     `json:"-"` // HTTP status
	Text    string  `json:"error"`
	Code    Code    `json:"code,omitempty"`
	Outcome Outcome `json:"outcome,omitempty"` // of a change of the specification
	// Addresses has the VIPs that an error with the code AddressInUse is about.
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// UnknownOutcome returns the error for a change that may have been made.
func UnknownOutcome(cause error) *Error {
	var known *Error
	if errors.As(cause, &known) && known.Outcome == Unknown {
		return known
	}
	return &Error{Status: http.StatusServiceUnavailable, Outcome: Unknown,
		Text: fmt.Sprintf("it is unknown whether the change was made: %v; drover history shows the outcome", cause)}
}

// WithNotMade returns an error that occurred before a change was submitted, with that outcome, so that clients can try another director.
func WithNotMade(err error) error {
	out := Error{Status: http.StatusServiceUnavailable}
	if refused, ok := errors.AsType[*Error](err); ok {
		out = *refused
	}
	out.Text, out.Outcome = err.Error(), NotMade
	return &out
}

// Refuse returns an Error with an HTTP status.
func Refuse(status int, format string, args ...any) error {
	return &Error{Status: status, Text: fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Text }

// HTTPStatus returns the status of the response.
func (e *Error) HTTPStatus() int { return e.Status }

// Conflict reports whether the specification has been changed in the meantime.
func (e *Error) Conflict() bool { return e.Status == http.StatusConflict }

// Repeatable reports whether the request has had no effect because of other requests or a failover, and may be repeated.
func (e *Error) Repeatable() bool {
	return e.Code == Busy || e.Code == LeaderChanged || e.Status == http.StatusTooManyRequests
}
