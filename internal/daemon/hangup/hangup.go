// Package hangup handles SIGHUP from the earliest possible moment in a Go program. A daemon imports it so that a request to reload
// its file does not kill it during its start: on a busy CPU, the initialisation of a daemon's packages takes a second.
//
// It imports almost nothing, because Go initialises a package after its imports.
package hangup

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/drover-lb/drover/internal/wakeup"
)

var signals = make(chan os.Signal, 1)

func init() { signal.Notify(signals, syscall.SIGHUP) }

// Requests returns a channel that has a value if SIGHUP was received since the last read, even before this call. It must be called only once.
func Requests() <-chan struct{} {
	out := make(chan struct{}, 1)
	go func() {
		for range signals {
			wakeup.Signal(out) // at most one request is pending
		}
	}()
	return out
}
