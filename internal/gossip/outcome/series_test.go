//test:pure

package outcome

import (
	"math/rand/v2"
	"testing"
	"time"
)

// traffic is a number of requests in each second, and the probability that one is rejected.
type traffic struct {
	rate     int
	rejected float64
}

func (x traffic) second(r *rand.Rand) (c Counts) {
	for range x.rate {
		if r.Float64() < x.rejected {
			c.Failed[Rejected]++
		} else {
			c.Served++
		}
	}
	return c
}

// Canary analyses of other tools abort for one error at a low rate, or pass without any traffic.
func TestWorse(t *testing.T) {
	for name, c := range map[string]struct {
		earlier, before, after traffic
		unrelated, want        bool
	}{
		"a single client fails":      {earlier: traffic{1, 0}, after: traffic{1, 1}, want: true},
		"one of three servers":       {earlier: traffic{10, 0.02}, before: traffic{10, 0.02}, after: traffic{10, 0.4}, want: true},
		"a tenth of a busy site":     {earlier: traffic{100, 0}, before: traffic{100, 0}, after: traffic{100, 0.1}, want: true},
		"it was repaired recently":   {earlier: traffic{10, 0.9}, before: traffic{10, 0}, after: traffic{10, 1}, want: true},
		"ordinary failures":          {earlier: traffic{10, 0.2}, before: traffic{10, 0.2}, after: traffic{10, 0.2}},
		"rare ones at a low rate":    {earlier: traffic{1, 0.03}, before: traffic{1, 0.03}, after: traffic{1, 0.03}},
		"it has just begun to fail":  {earlier: traffic{10, 0}, before: traffic{10, 1}, after: traffic{10, 1}},
		"a scanner has just started": {earlier: traffic{20, 0}, before: traffic{40, 0.5}, after: traffic{40, 0.5}},
		"a scanner starts":           {earlier: traffic{50, 0}, before: traffic{50, 0}, after: traffic{100, 0.5}},
		"trouble elsewhere":          {earlier: traffic{50, 0}, before: traffic{50, 0}, after: traffic{50, 0.2}, unrelated: true},
		"no clients":                 {earlier: traffic{10, 0}},
	} {
		const runs, seconds = 1000, 30
		r, wrong := rand.New(rand.NewPCG(1, 2)), 0
		for range runs {
			s := Series{Earlier: traffic{60 * c.earlier.rate, c.earlier.rejected}.second(r)}
			for range 3 {
				s.Before.Add(c.before.second(r))
			}
			s.Earlier.AddGrowth(Counts{}, s.Before.Counts)
			worse := false
			for i := 1; i <= seconds && !worse; i++ {
				s.After.Add(c.after.second(r))
				_, worse = s.Worse(Situation{!c.unrelated, i == seconds, 3 * time.Second, time.Duration(i) * time.Second})
			}
			if worse != c.want {
				wrong++
			}
		}
		if wrong > runs/200 {
			t.Errorf("%s: %d of %d decisions are wrong", name, wrong, runs)
		}
	}
}
