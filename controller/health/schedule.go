package health

import (
	"math/rand/v2"
	"time"
)

const (
	// slotsPerInterval is the minimum number of times per interval at which probes start. Waking up takes more CPU time than a TCP check,
	// so the probes that are due at about the same time start together.
	slotsPerInterval = 16
	// maxSlot limits the time between two slots, and thus the number of probes that start together.
	maxSlot = time.Second / slotsPerInterval
)

// nextProbe returns a random slot that is the interval ± 10% after from. On average, it is exactly the interval after it.
func (e *Engine) nextProbe(from time.Time, interval time.Duration) time.Time {
	slot := min(interval/slotsPerInterval, maxSlot)
	spread := interval/10 - slot/2
	due := from.Add(interval - spread + rand.N(2*spread+1))
	return e.origin.Add(due.Sub(e.origin).Round(slot))
}
