package flood

import (
	"testing"
	"time"
)

func TestSurges(t *testing.T) {
	start := time.Now()
	for name, tc := range map[string]struct {
		rates []uint64 // one for each second
		since int      // the second at which the surge began; -1 for none
	}{
		"a busy site after a takeover": {[]uint64{5000, 5000, 5000, 5000}, -1},
		"a flood":                      {[]uint64{10, 10, 10, 5000}, 3},
		"a flood with a pause":         {[]uint64{10, 10, 5000, 0, 5000}, 2},
		"a flood that has ended":       {append([]uint64{10, 10, 5000}, make([]uint64, 20)...), -1},
	} {
		var p pressure
		for i, n := range tc.rates {
			p.addFlows(n, time.Second, start.Add(time.Duration(i+1)*time.Second))
		}
		got := -1
		if !p.surgeSince.IsZero() {
			got = int(p.surgeSince.Sub(start).Seconds())
		}
		if got != tc.since {
			t.Errorf("%s: the surge began at %d, want %d", name, got, tc.since)
		}
	}
}

func TestStatesOfATable(t *testing.T) {
	c, now := Capacity{Others: 1200, Served: 1400}, time.Now()
	for _, tc := range []struct {
		surge        bool
		entries      int64
		armed, warns bool
	}{
		{false, 799, false, false},
		{false, 800, true, false},
		{false, 900, true, true},
		{true, 399, false, false},
		{true, 400, true, true},
	} {
		var p pressure
		if tc.surge {
			p.surgeSince = now
		}
		p.evaluate(tc.entries, c, now)
		if p.armed(now) != tc.armed || p.warns(now) != tc.warns {
			t.Errorf("%+v: armed %t, warns %t", tc, p.armed(now), p.warns(now))
		}
	}
}

// The limit itself lowers the rate, but the flood continues.
func TestPeakLastsWhileTheFilterIsArmed(t *testing.T) {
	now := time.Now()
	p := pressure{peak: 5000, near: now}
	p.addFlows(10, 0, now)
	p.addFlows(10, time.Second, now.Add(time.Second))
	if p.peak != 5000 {
		t.Errorf("while armed, the peak is %g", p.peak)
	}
	p.addFlows(10, time.Second, now.Add(calmAfter))
	if p.peak != 10 {
		t.Errorf("afterwards, the peak is %g", p.peak)
	}
}
