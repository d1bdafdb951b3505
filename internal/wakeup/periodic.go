package wakeup

import (
	"sync"
	"time"
)

// Periodic work ends its pauses on a grid, so that the loops of a process share their wake-ups. In Go, a timer that expires on its own
// costs about ten context switches. A pause is never lengthened for that.

// grid is the spacing of the shared wake-ups.
const grid = time.Second

// origin is a point of the grid. It differs between processes, which may share a CPU.
var origin = time.Now()

// Aligned returns the pause for work that repeats every d: d, shortened by up to a tenth to end on the grid. A loop that is further off
// approaches the grid in steps.
func Aligned(d time.Duration) time.Duration {
	now := time.Now()
	if now.Before(origin) { // a simulated clock
		return alignedAt(time.Duration(now.UnixNano()), d)
	}
	return alignedAt(now.Sub(origin), d)
}

func alignedAt(elapsed, d time.Duration) time.Duration {
	if d <= 0 {
		return d
	}
	return d - min((elapsed+d)%min(d, grid), d/10)
}

// After is [time.After] for the pause of a periodic loop; see [Aligned].
func After(d time.Duration) <-chan time.Time { return time.After(Aligned(d)) }

// Ticker is like [time.Ticker], with the pauses of [Aligned].
type Ticker struct {
	C <-chan time.Time

	mu       sync.Mutex // guards the following fields
	timer    *time.Timer
	interval time.Duration // 0 after Stop
}

// NewTicker returns a running ticker. d must be positive.
func NewTicker(d time.Duration) *Ticker {
	c := make(chan time.Time, 1)
	t := &Ticker{C: c, interval: d}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(Aligned(d), func() { t.tick(c) })
	return t
}

func (t *Ticker) tick(c chan<- time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.interval == 0 {
		return
	}
	t.timer.Reset(Aligned(t.interval))
	select {
	case c <- time.Now():
	default:
	}
}

// Reset discards a pending tick, and restarts the ticker with a positive interval.
func (t *Ticker) Reset(d time.Duration) {
	t.Stop()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.interval = d
	t.timer.Reset(Aligned(d))
}

// Stop discards a pending tick, and sends no more.
func (t *Ticker) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.interval = 0
	t.timer.Stop()
	select {
	case <-t.C:
	default:
	}
}
