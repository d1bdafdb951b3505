package drain

import (
	"cmp"
	"fmt"
	"time"

	"github.com/drover-lb/drover/api/spec"
)

// State is the state of a drain.
type State uint8

const (
	Serving  State = iota // not draining
	Draining              // has connections left, or their number is unknown
	Drained               // no connections were left, or only UDP flows, which have been moved
	Expired               // connections were left at the deadline
)

func (s State) String() string {
	switch s {
	case Serving:
		return "serving"
	case Draining:
		return "draining"
	case Drained:
		return "drained"
	case Expired:
		return "expired"
	}
	return fmt.Sprintf("State(%d)", uint8(s))
}

// MarshalText implements encoding.TextMarshaler.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Requested returns the drain that is requested for a real server. Weight 0 is a drain without a deadline.
func Requested(r *spec.RealServer) spec.Drain {
	if !r.Drain.On && r.Weight == 0 {
		return spec.Drain{On: true}
	}
	return r.Drain
}

// Counts has the number of connections to a real server in the kernel.
type Counts struct {
	// Known is set if the counts are from the active director and the server has weight 0 in the kernel. Otherwise there may be more
	// connections.
	Known                        bool
	Active, Inactive, Persistent uint64
}

// Record is the history of a drain. The zero value means that there was none.
type Record struct {
	Asked time.Time // Since of the requested drain; a different time means a new drain
	Since time.Time // start of the drain
	Done  bool      // no connections were left
	Quiet time.Time // time since which no connection is active; zero if some are, or if that is unknown
}

// Input has the parameters of a step, in addition to the record.
type Input struct {
	Wish   spec.Drain
	Counts Counts
	// Templates is set if persistence templates send clients to servers with weight 0, so that the drain must wait for them.
	Templates bool
	// Whole is set if inactive connections may be in use too, because the protocol is not TCP, or may not be.
	Whole bool
	// UDP is set if all connections are UDP flows, which last as long as their senders keep sending.
	UDP bool
	// Reschedules is set if the kernel selects another server for the flows of a removed one, instead of dropping their packets.
	Reschedules bool
	// Listed is set while the kernel's table has the server.
	Listed bool
	// Now includes a monotonic clock reading, because the clock may be adjusted during a drain.
	Now time.Time
	// Age is the duration of the drain so far, according to the director that counts the connections; 0 if unknown.
	Age time.Duration
	// New is set if the drain was requested while this director was running. It can then only have started recently, regardless of the clock
	// of the host that requested it.
	New bool
	// Unconfirmed is set while the real server or the last active director may still report connections that Counts lacks.
	Unconfirmed bool
}

const (
	// maxDelay is the maximum time until a new drain reaches a director. If it appears to be older, the clock of the host that requested it
	// is behind.
	maxDelay = time.Minute
	// ageTolerance is the maximum difference between the ages of a drain on two directors, which learn them from each other.
	ageTolerance = 5 * time.Second
)

// age returns the age of a drain that this director has just learned about.
func (in *Input) age() time.Duration {
	byClock := max(0, in.Now.Sub(in.Wish.Since)) // the clock of the host that requested it may be ahead
	switch {
	case in.Age > 0 && (in.Age-byClock).Abs() > ageTolerance:
		return in.Age
	case in.Wish.Since.IsZero(), in.New && byClock > maxDelay:
		return 0
	}
	return byClock
}

// Verdict is the current state of a drain.
type Verdict struct {
	State  State
	Since  time.Time // zero for Serving
	Until  time.Time // the deadline; zero if there is none
	Remove bool      // the server must be removed from the table
	Counts Counts    // last known counts
	Live   uint64    // number of connections for which the drain waits
	// Settles is when the drain ends despite inactive connections; zero if some are active.
	Settles time.Time
	// Unconfirmed is as in [Input].
	Unconfirmed bool

	udp   bool // some of Live are UDP flows
	moves bool // the deadline moves them to other servers
}

// Step calculates the state of a drain from its record and the current input, and returns the updated record.
func Step(r Record, in Input) (Record, Verdict) {
	w := &in.Wish
	if !w.On {
		return Record{}, Verdict{}
	}
	if r.Since.IsZero() || !r.Asked.Equal(w.Since) {
		r = Record{Asked: w.Since, Since: in.Now.Add(-in.age())}
	} else if in.Age > 0 && (in.Now.Sub(r.Since)-in.Age).Abs() > ageTolerance {
		r.Since = in.Now.Add(-in.Age)
	}
	v := Verdict{State: Draining, Since: r.Since, Counts: in.Counts, Live: in.Counts.Active + in.Counts.Inactive, Unconfirmed: in.Unconfirmed}
	active := in.Counts.Active
	if in.Templates {
		v.Live += in.Counts.Persistent
		active += in.Counts.Persistent
	}
	if in.Whole {
		active += in.Counts.Inactive
	}
	switch {
	case !in.Counts.Known:
		r.Quiet = time.Time{}
	case active > 0:
		r.Done, r.Quiet = false, time.Time{}
	case v.Live == 0:
		r.Done = r.Done || !in.Unconfirmed
	default:
		if r.Quiet.IsZero() {
			r.Quiet = in.Now
		}
		v.Settles = r.Quiet.Add(cmp.Or(w.Settle, spec.DefaultSettle))
		r.Done = r.Done || !in.Unconfirmed && !in.Now.Before(v.Settles)
	}
	v.conclude(&in, r.Done)
	return r, v
}

// conclude sets the state of a drain, and applies its deadline. done is set if no connections were left.
func (v *Verdict) conclude(in *Input, done bool) {
	w := &in.Wish
	if w.Deadline > 0 {
		v.Until = v.Since.Add(w.Deadline)
	}
	late := w.Deadline > 0 && !in.Now.Before(v.Until)
	v.udp = in.UDP && in.Counts.Inactive > 0
	v.moves = in.UDP && in.Reschedules && w.Remove && w.Deadline > 0
	v.Remove = w.Remove && (done || late)
	switch {
	case done, late && v.moves && !in.Listed:
		v.State = Drained
	case late && !v.moves:
		v.State = Expired
	}
}

// UDPHint ends the progress of a drain that waits for UDP flows.
const UDPHint = "; a flow counts until it has been idle for timeouts.udp: to move the senders, drain it in this service with " +
	"--deadline 5s --then remove, or use one_packet for single queries"

// Progress describes the progress at a time, for example "12 connections, 25 s left".
func (v *Verdict) Progress(now time.Time) string {
	if v.State == Draining && !v.Settles.IsZero() {
		return fmt.Sprintf("%s, none of them active, over in %s", connections(v.Live), seconds(v.Settles.Sub(now)))
	}
	text := Progress(v.State, v.Live, v.Until, now)
	if v.udp {
		text = remaining(v.State, count(v.Live, "recent UDP flow"), v.Until, now)
	}
	switch {
	case v.udp && v.State == Drained:
		return "its UDP senders were moved at the deadline"
	case v.udp && v.moves:
		return text + " until its UDP senders are moved"
	case v.udp && !v.Remove:
		return text + UDPHint
	}
	return text
}

func connections(n uint64) string { return count(n, "connection") }

func count(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Progress describes the progress of a drain with live connections left; until is the deadline, or zero.
func Progress(s State, live uint64, until, now time.Time) string {
	switch {
	case s == Drained && live > 0:
		return fmt.Sprintf("no active connection left, and %d that clients have closed", live)
	case s == Drained:
		return "no connection left"
	}
	return remaining(s, connections(live), until, now)
}

// remaining describes a drain that is not complete; left is what it waits for.
func remaining(s State, left string, until, now time.Time) string {
	switch {
	case s == Expired:
		return fmt.Sprintf("%s left at the deadline %s ago", left, seconds(now.Sub(until)))
	case until.IsZero():
		return left + ", no deadline"
	}
	return fmt.Sprintf("%s, %s left", left, seconds(until.Sub(now)))
}

// seconds formats a duration in whole seconds, for example "25 s".
func seconds(d time.Duration) string {
	return fmt.Sprintf("%d s", max(0, d.Round(time.Second)/time.Second))
}
