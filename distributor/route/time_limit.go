package route

import (
	"regexp"
	"time"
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
	deadline  time.Time     // zero before the first reading of the clock
	unchecked int           // bytes since the last reading
	overrun   bool
}

// LimitTime limits the time that the following calls spend on regular expressions to about d; 0 removes the limit. If they would take
// longer, their results are invalid, and [Request.Overrun] returns true.
func (r *Request) LimitTime(d time.Duration) { r.meter = meter{limit: d} }

// Overrun reports whether the limit of [Request.LimitTime] was exceeded.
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
	case m.deadline.IsZero():
		m.unchecked, m.deadline = 0, time.Now().Add(m.limit)
	default:
		m.unchecked, m.overrun = 0, time.Now().After(m.deadline)
	}
	return !m.overrun
}

func (r *Request) matches(e *regexp.Regexp, b []byte) bool {
	return r.meter.allows(len(b)) && e.Match(b)
}
