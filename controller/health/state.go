package health

import (
	"time"

	"github.com/drover-lb/drover/internal/health/risefall"
)

// State is the state of a real server according to its probes.
type State uint8

const (
	Unknown = State(risefall.Unknown) // no result yet
	Up      = State(risefall.Up)
	Down    = State(risefall.Down)
)

// String returns "unknown", "up" or "down".
func (s State) String() string { return risefall.State(s).String() }

// MarshalText implements encoding.TextMarshaler.
func (s State) MarshalText() ([]byte, error) { return risefall.State(s).MarshalText() }

// Track derives a state from consecutive results of a probe. The zero value is unknown.
type Track risefall.TrackOf[State]

// Add processes a result at now; reason is "" for a success. rise consecutive successes mark a server up, and fall consecutive failures mark
// it down. A server without a state is up after the first success.
func (t *Track) Add(reason string, now time.Time, rise, fall int) (changed bool) {
	return (*risefall.TrackOf[State])(t).Add(reason, now, rise, fall)
}

// Changing reports whether the last result contradicts the state, or there is no result yet.
func (t *Track) Changing() bool { return (*risefall.TrackOf[State])(t).Changing() }
