package election

import (
	"math"
	"testing"
	"time"
)

// stall suspends a node at intervals, for 50 ms to 5 s.
func (s *sim) stall(n *simNode, every time.Duration) {
	s.after(time.Duration(s.r.ExpFloat64()*float64(every)), func() {
		d := time.Duration(float64(50*time.Millisecond) * math.Pow(100, s.r.Float64()))
		s.pause(n, d)
		s.after(d, func() { s.stall(n, every) })
	})
}

// stalls runs a cluster without failures in which CPUs stall, on some nodes or on all. It returns how often
// the active director of a group changed.
func stalls(t *testing.T, seed uint64, long, longest time.Duration) int {
	s := newSteady(seed, longest)
	every, some := s.between(5*time.Second, time.Minute), s.r.IntN(2) == 0
	for _, n := range s.nodes {
		if !some || s.r.IntN(2) == 0 {
			s.stall(n, every)
		}
	}
	for s.now < long && s.fault == "" {
		s.step()
	}
	if s.fault != "" {
		t.Fatalf("seed %d: %s\n%s", s.seed, s.fault, s.story())
	}
	return (s.stats.activations - len(s.groups)) / len(s.groups)
}

// Stalls cause a few changes of the active director until the leases are long enough, and then hardly any.
func TestStalls(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	const runs, minutes = 12, 10
	sum, without := 0, 0
	for seed := range uint64(runs) {
		n := stalls(t, seed+1, minutes*time.Minute, LongestLease)
		if n > minutes {
			t.Errorf("seed %d: the active director changed %d times in %d minutes without a fault", seed+1, n, minutes)
		}
		sum += n
		without += stalls(t, seed+1, minutes*time.Minute, MinLease)
	}
	t.Logf("%d changes in %d runs of %d minutes; %d with leases of one length", sum, runs, minutes, without)
	if without < 4*sum {
		t.Errorf("longer leases have hardly reduced the changes")
	}
}
