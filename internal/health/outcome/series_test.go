//test:pure

package outcome

import (
	"math/rand/v2"
	"net/netip"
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
		"trouble elsewhere":          {earlier: traffic{50, 0}, before: traffic{50, 0}, after: traffic{50, 0.2}, unrelated: true},
		"no clients":                 {earlier: traffic{10, 0}},
	} {
		const runs, seconds = 1000, 30
		r, wrong := rand.New(rand.NewPCG(1, 2)), 0
		for range runs {
			var s Series
			var h History
			for i := range 63 {
				counts := c.earlier.second(r)
				if i >= 60 {
					counts = c.before.second(r)
					s.Before.Add(counts)
				}
				s.Earlier.AddGrowth(Counts{}, counts)
				h.Add(Subject{}, counts, time.Unix(int64(i), 0))
			}
			s.Baseline = h.Baselines(nil, time.Unix(63, 0))[0].Counts
			worse := false
			for i := 1; i <= seconds && !worse; i++ {
				s.After.Add(c.after.second(r))
				worse = s.Worse(Rejected, Situation{Concerned: !c.unrelated, Final: i == seconds})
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

func TestBaselineOmitsUndoneChangesAndOldOutcomes(t *testing.T) {
	var h History
	for second := range int64(600) {
		c := Counts{Served: 10}
		if second >= 560 {
			c.Failed[Error] = 10
		}
		h.Add(Subject{}, c, time.Unix(second, 0))
	}
	if got := h.Baselines([]Span{{Began: 40 * time.Second}}, time.Unix(600, 0))[0].Counts; got != (Counts{Served: 1400}) {
		t.Errorf("got %+v, want the 140 s before the change", got)
	}
}

func TestScannersAreRecognisedByAddress(t *testing.T) {
	address := func(n byte) Address { return AddressOf(netip.AddrFrom4([4]byte{192, 0, 2, n})) }
	client, scanner, visitor := address(1), address(2), address(3)
	var v Visitors
	v.Add(client, Success)
	v.Expire(time.Unix(0, 0))
	v.Expire(time.Unix(0, 0).Add(servedAge))
	n, of := v.Newcomers(), &Subject{Kind: Listener}
	n.Defer(of, scanner, Success) // such as /robots.txt
	n.Defer(of, visitor, Rejected)
	for i := 1; i < 100; i++ {
		if n.Defer(of, client, Rejected) || !v.Add(client, Rejected) {
			t.Fatalf("failure %d of a former client does not count", i)
		}
		if !n.Defer(of, scanner, Rejected) || v.Add(scanner, Rejected) != (i < scannerFailures) {
			t.Fatalf("failure %d of a scanner counts", i)
		}
	}
	if got := n.Deferred()[*of]; got != (Deferred{Clients: [Failures]uint64{Rejected: 1}}) {
		t.Errorf("got %+v, want only the failure of the visitor", got)
	}
}

// A quiet route has served three requests, and failed 200 during a change that was undone.
func TestUndoneChangeExcusesNoOutage(t *testing.T) {
	for _, f := range []Failure{Error, Rejected} {
		for failed, want := range map[uint64]bool{1: false, 3: true} {
			s := Series{Earlier: Counts{Served: 3}, Baseline: Counts{Served: 3}}
			s.Earlier.Failed[f], s.After.Failed[f] = 200, failed
			if got := s.Worse(f, Situation{Concerned: true, Settled: true, Final: true}); got != want {
				t.Errorf("%d failures of kind %d: got %t, want %t", failed, f, got, want)
			}
		}
	}
}
