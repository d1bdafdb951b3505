package risefall

import "time"

// State is the state of a real server according to its probes.
type State uint8

const (
	Unknown State = iota // nothing yet
	Up
	Down
)

// String returns unknown, up or down.
func (s State) String() string {
	switch s {
	case Up:
		return "up"
	case Down:
		return "down"
	}
	return "unknown"
}

// MarshalText implements encoding.TextMarshaler.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Track derives a state from the consecutive results of one probe. The state of the zero value is
// unknown.
type Track = TrackOf[State]

// TrackOf is a [Track] with another type for the same states.
type TrackOf[S ~uint8] struct {
	State  S
	Since  time.Time // of State; zero for unknown
	Reason string    // of the last failure, "" if the last result was a success
	// Streak is the number of consecutive results that contradict State.
	Streak int
}

// Add adds a result with the time now; reason is "" for a success. A server that is down is marked
// up after rise consecutive successes, any other is marked down after fall consecutive failures. For a server in unknown state, the first
// success is sufficient.
func (t *TrackOf[S]) Add(reason string, now time.Time, rise, fall int) (changed bool) {
	t.Reason = reason
	to, need := S(Up), rise
	switch {
	case reason != "":
		to, need = S(Down), fall
	case t.State == S(Unknown):
		need = 1
	}
	if t.State == to {
		t.Streak = 0
		return false
	}
	if t.Streak++; t.Streak < need {
		return false
	}
	t.State, t.Since, t.Streak = to, now, 0
	return true
}

// Changing reports whether the last result contradicted the state, or no result exists yet.
func (t *TrackOf[S]) Changing() bool { return t.State == S(Unknown) || t.Streak > 0 }
