package health

import (
	"testing"
	"time"
)

// Probes start together, but neither later nor earlier than with independent timers.
func TestNextProbe(t *testing.T) {
	e := New(Options{})
	for _, interval := range []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, time.Second, 7 * time.Second, time.Hour} {
		const n = 10000
		at, gaps := e.origin.Add(interval/3), make(map[time.Duration]bool)
		for range n {
			next := e.nextProbe(at, interval)
			gap := next.Sub(at)
			if (gap - interval).Abs() > interval/10 {
				t.Fatalf("interval %s: the next probe is after %s", interval, gap)
			}
			if next.Sub(e.origin)%min(interval/slotsPerInterval, maxSlot) != 0 {
				t.Fatalf("interval %s: %s is not a slot", interval, next.Sub(e.origin))
			}
			at, gaps[gap] = next, true
		}
		if mean := at.Sub(e.origin) / n; (mean-interval).Abs() > interval/200 || len(gaps) < 4 {
			t.Errorf("interval %s: %d different gaps, with a mean of %s", interval, len(gaps), mean)
		}
	}
}
