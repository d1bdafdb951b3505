package trends

import (
	"math"
	"runtime"
	"strconv"
	"testing"
	"time"
)

func TestRingStoresOnlyChangingValues(t *testing.T) {
	r := rings(1, fineSteps)[0]
	value := func(step int) float32 { return float32(min(step, fineSteps+blockSize/2)) }
	for step := range 2 * fineSteps {
		r.set(step, value(step))
		for k := max(0, step-fineSteps+1); k <= step; k++ {
			if r.at(k) != value(k) {
				t.Fatalf("after step %d, step %d has %v", step, k, r.at(k))
			}
		}
	}
	for i, b := range r {
		if (b.values != nil) != (i == 0) {
			t.Errorf("block %d has the values %v", i, b.values)
		}
	}
}

func TestSamplePrecision(t *testing.T) {
	for i := range 2049 {
		if got := sampleOf(float32(i)).value(); got != float32(i) {
			t.Fatalf("%d is stored as %v", i, got)
		}
	}
	for v := 1e-7; v <= 1e12; v *= 1.01 {
		if got := float64(sampleOf(float32(v)).value()); math.Abs(got-v) > v*0.0005 {
			t.Fatalf("%v is stored as %v", v, got)
		}
	}
	for v, want := range map[float32]sample{-1: 0, 1e-30: 0, 1e30: unknown - 1, float32(math.Inf(1)): unknown, float32(math.NaN()): unknown} {
		if got := sampleOf(v); got != want {
			t.Errorf("%v is stored as %#x, want %#x", v, got, want)
		}
	}
}

// The manual states the memory of a row.
func TestMemoryOfChangingRows(t *testing.T) {
	const rows, limit = 50, 10 << 10
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before, start := heap(), time.Now()
	r := New([]Column{{Kind: Counter}, {Kind: Gauge}, {Kind: Peak}, {Kind: Peak}}, start)
	for i := range coarseBins {
		all := make(map[string]Row)
		for j := range rows {
			v := float64(i * i)
			all[strconv.Itoa(j)] = Row{Values: []float64{v, v, v, v}}
		}
		r.Add(start.Add(time.Duration(i)*coarseStep), all)
	}
	if each := (heap() - before) / rows; each > limit+limit/10 {
		t.Errorf("a row needs %d bytes, want about %d", each, limit)
	}
	runtime.KeepAlive(r)
}
