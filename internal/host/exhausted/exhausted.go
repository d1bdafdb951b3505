// Package exhausted recognizes errors that mean that this host has run out of a resource. They do not indicate a problem of the peer.
package exhausted

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"
)

// errnos are returned by socket(2), bind(2) and connect(2) when this host has no free file descriptors, memory or local ports.
var errnos = []error{unix.EMFILE, unix.ENFILE, unix.ENOMEM, unix.ENOBUFS, unix.EADDRNOTAVAIL}

// Error wraps an error for which [Is] returns true, even if its cause is lost.
type Error struct{ Why error }

func (e *Error) Error() string { return "this host has run out of resources: " + e.Why.Error() }

func (e *Error) Unwrap() error { return e.Why }

// Is reports whether an error means that this host has run out of file descriptors, memory or local ports.
func Is(err error) bool {
	var e *Error
	if errors.As(err, &e) {
		return true
	}
	for _, x := range errnos {
		if errors.Is(err, x) {
			return true
		}
	}
	return false
}

// Explain returns the cause and the fix for such an error of a health check. bind is its source address, if it has one.
func Explain(err error, bind netip.Addr) (cause, fix string) {
	if bind.IsValid() && errors.Is(err, unix.EADDRNOTAVAIL) {
		return "the host lacks the bind address " + bind.String() + ", or a free port at it", "remove bind, or use an address of that host"
	}
	return err.Error(), "check the addresses of that host, and its limits of file descriptors, memory and local ports"
}
