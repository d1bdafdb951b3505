//test:pure

package growth

import (
	"flag"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

var measure = flag.Bool("growth", false, "measure all inputs at their full sizes, and check their CPU time as well")

const (
	factor    = 10 // between the sizes
	maxGrowth = 15
	// An input is measured in at least minRounds, and until its large runs have taken minCPU.
	minRounds, minCPU = 3, 700 * time.Millisecond
)

// cost is what reading a file takes. The allocated bytes are an upper bound of the memory in use.
type cost struct {
	cpu   time.Duration
	bytes uint64
}

// cost returns the cost of one run. Garbage is only collected before it: small inputs would otherwise end before the first collection,
// and only the large ones would pay for it.
func (in input) cost(t *testing.T, items int) cost {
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
	return cost{after.cpu - before.cpu, after.bytes - before.bytes}
}

// cpuGrowth returns the median of several rounds. Each compares a large run with small ones right before and after it, because the speed
// of a virtual machine can change by half within seconds.
func (in input) cpuGrowth(t *testing.T) float64 {
	t.Helper()
	var ratios []float64
	for spent := time.Duration(0); len(ratios) < minRounds || spent < minCPU; {
		before, large, after := in.cost(t, in.usual).cpu, in.cost(t, factor*in.usual).cpu, in.cost(t, in.usual).cpu
		ratios, spent = append(ratios, 2*float64(large)/float64(before+after)), spent+large
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}

// Without -growth, the inputs are smaller, and only the memory is checked, which does not depend on the load of the machine.
//
//test:bench-files -growth
func TestGrowth(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	for _, in := range inputs {
		t.Run(in.name, func(t *testing.T) {
			items := in.usual / 10
			if *measure {
				items = in.usual
			}
			in.cost(t, 1) // initialises the packages
			small, large := in.cost(t, items), in.cost(t, factor*items)
			check := func(what string, growth float64) {
				t.Logf("%.1f times the %s of %d items", growth, what, items)
				if growth > maxGrowth {
					t.Errorf("the %s grows more than %d times", what, maxGrowth)
				}
			}
			t.Logf("%d items take %s and %d MiB", factor*items, large.cpu.Round(time.Millisecond), large.bytes>>20)
			check("memory", float64(large.bytes)/float64(small.bytes))
			if *measure {
				check("CPU time", in.cpuGrowth(t))
			}
		})
	}
}
