package problem

import (
	"cmp"
	"sync"
	"time"
)

// Onsets remembers when problems began, so that the verdict can apply [Kind.Grace]. The zero value is ready for use.
type Onsets struct {
	mu    sync.Mutex // guards since
	since map[Key]time.Time
}

// Mark sets Since in the problems that have a grace period, and forgets those that have ended. It must be called regularly.
func (o *Onsets) Mark(list []Problem, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	since := make(map[Key]time.Time)
	for i := range list {
		if p := &list[i]; p.Kind().Grace > 0 {
			p.Since = cmp.Or(p.Since, o.since[p.Key()], now)
			since[p.Key()] = p.Since
		}
	}
	o.since = since
}
