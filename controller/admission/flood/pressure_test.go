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
