package growth

import (
	"flag"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

var measure = flag.Bool("growth", false, "measure all inputs at their full sizes, and check their CPU time as well")

const (
	factor    = 10 // between the sizes
	maxGrowth = 15
)

// cost is what reading a file takes. The allocated bytes are an upper bound of the memory in use.
type cost struct {
	cpu   time.Duration
	bytes uint64
}

// cost returns the lowest cost of several runs. Garbage is collected between them: small inputs would otherwise end before the first
// collection, and only the large ones would pay for it.
func (in input) cost(t *testing.T, items, runs int) cost {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30))
	now := func() cost {
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		var cpu unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &cpu); err != nil {
			t.Fatal(err)
		}
		return cost{time.Duration(cpu.Nano()), memory.TotalAlloc}
	}
	lowest := cost{time.Hour, 1 << 62}
	for range runs {
		path, err := in.write(t.TempDir(), items)
		if err != nil {
			t.Fatal(err)
		}
		runtime.GC()
		before := now()
		if err := in.read(path); err != nil {
			t.Fatal(err)
		}
		after := now()
		lowest = cost{min(lowest.cpu, after.cpu-before.cpu), min(lowest.bytes, after.bytes-before.bytes)}
	}
	return lowest
}

// Without -growth, the inputs are smaller, and only the memory is checked, which does not depend on the load of the machine.
func TestGrowth(t *testing.T) {
	for _, in := range inputs {
		t.Run(in.name, func(t *testing.T) {
			items, runs := in.usual/10, 1
			if *measure {
				items, runs = in.usual, 3
			}
			in.cost(t, 1, 1) // initialises the packages
			small, large := in.cost(t, items, runs), in.cost(t, factor*items, runs)
			cpu, memory := float64(large.cpu)/float64(small.cpu), float64(large.bytes)/float64(small.bytes)
			t.Logf("%d items take %s and %d MiB: %.1f times the CPU time and %.1f times the memory of %d",
				factor*items, large.cpu.Round(time.Millisecond), large.bytes>>20, cpu, memory, items)
			if memory > maxGrowth || *measure && cpu > maxGrowth {
				t.Errorf("grows more than %d times", maxGrowth)
			}
		})
	}
}
