package process

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// runtimeMinimum is the heap size below which the Go runtime does not collect, in bytes. It grows in proportion to GOGC.
const runtimeMinimum = 4 << 20

// Garbage is how much garbage may accumulate between collections: the larger of the two values, but less while the live heap is below
// runtimeMinimum. With a percentage alone, the few MB of a daemon would be collected several times per second.
type Garbage struct {
	Bytes   uint64
	Percent uint64 // of the live heap
	// Floor is a heap size in bytes up to which the heap may triple; may be nil. A change applies from the next collection on.
	Floor *atomic.Uint64
}

// Allow adjusts the garbage collector to the size of the heap after each collection, unless GOGC is set in the environment.
func (g Garbage) Allow() {
	if os.Getenv("GOGC") != "" {
		return
	}
	current := g.gcPercent(0)
	debug.SetGCPercent(current)
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	var collected func(*[16]byte)
	collected = func(b *[16]byte) {
		metrics.Read(live)
		if p := g.gcPercent(live[0].Value.Uint64()); p > current+current/8 || p < current-current/8 {
			current = p
			debug.SetGCPercent(p) // stops the program briefly
		}
		runtime.SetFinalizer(b, collected) // until the next collection
	}
	runtime.SetFinalizer(new([16]byte), collected)
}

// gcPercent returns the value of GOGC for a number of live heap bytes.
func (g Garbage) gcPercent(live uint64) int {
	if g.Floor != nil {
		// The percentage can apply to a much larger heap before it is adjusted, so it must stay small.
		g.Bytes = max(g.Bytes+live, min(g.Floor.Load(), 3*live)) - live
	}
	return int(max(100*g.Bytes/max(live, runtimeMinimum), g.Percent))
}
