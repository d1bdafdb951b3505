package route

import (
	"regexp"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// slowByte is the time that an unanchored regular expression may take per byte of its input.
	slowByte = 125 * time.Nanosecond
	// checkEvery is the number of bytes that regular expressions process between two readings of the clock. Usual requests stay below it.
	checkEvery = 4 << 10
)

// meter limits the time that regular expressions spend on a request.
type meter struct {
	limit     time.Duration // 0: none
	clock     int32
	deadline  time.Duration // 0 before the first reading of the clock
	unchecked int           // bytes since the last reading
	overrun   bool
}

// LimitTime limits the time that the following calls spend on regular expressions to about d; 0 removes the limit. If they would take
// longer, their results are invalid, and [Request.Overrun] returns true.
func (r *Request) LimitTime(d time.Duration) { r.meter = meter{limit: d, clock: unix.CLOCK_MONOTONIC} }

// LimitCPUTime is like [Request.LimitTime], but does not count the time in which a busy host runs something else. The calling goroutine
// must be locked to its thread.
func (r *Request) LimitCPUTime(d time.Duration) {
	r.meter = meter{limit: d, clock: unix.CLOCK_THREAD_CPUTIME_ID}
}

// Overrun reports whether the limit of [Request.LimitTime] or [Request.LimitCPUTime] was exceeded.
func (r *Request) Overrun() bool { return r.meter.overrun }

// allows reports whether there is time to run a regular expression on n bytes.
func (m *meter) allows(n int) bool {
	if m.limit == 0 || m.overrun {
		return !m.overrun
	}
	m.unchecked += n + 1
	switch {
	case time.Duration(n)*slowByte > m.limit:
		m.overrun = true
	case m.unchecked < checkEvery:
	case m.deadline == 0:
		m.unchecked, m.deadline = 0, m.now()+m.limit
	default:
		m.unchecked, m.overrun = 0, m.now() > m.deadline
	}
	return !m.overrun
}

func (m *meter) now() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(m.clock, &t) // which only fails for an unknown clock
	return time.Duration(t.Nano())
}

func (r *Request) matches(e *regexp.Regexp, b []byte) bool {
	return r.meter.allows(len(b)) && e.Match(b)
}
