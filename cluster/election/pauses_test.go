package election

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// defaultNet returns a cluster with the default settings of a director, in which d2, the lower one in rank, is active.
func defaultNet(t *testing.T, cfgs []Config, seed uint64, steady string) *net {
	for i := range cfgs {
		cfgs[i].Seed, cfgs[i].Lease, cfgs[i].Longest, cfgs[i].Durable = seed*7919, 350*ms, SteadyLease, true
	}
	n := newNet(t, cfgs...)
	for _, c := range n.cores {
		n.do(c, c.SetSteady(0, steady))
	}
	n.wait(time.Second)
	n.do(n.core("d2"), n.core("d2").Promote(n.now, "g", false))
	n.wait(time.Second + time.Duration(seed)*13*ms)
	n.want("g", "d2")
	n.log = nil
	return n
}

// pauseSome pauses the network or random hosts.
func (n *net) pauseSome(r *rand.Rand, length time.Duration) {
	hosts := r.IntN(1 << len(n.cores))
	n.cut = hosts == 0
	for i, c := range n.cores {
		n.down[c.cfg.Self] = hosts>>i&1 == 1
	}
	n.wait(length)
	n.cut, n.down = false, map[string]bool{}
}

func TestPauseChangesNoRole(t *testing.T) {
	for _, cfgs := range [][]Config{three(), priorities()} {
		for seed := range uint64(40) {
			n, r := defaultNet(t, cfgs, seed, "test"), rand.New(rand.NewPCG(seed, 1))
			for range 12 {
				n.pauseSome(r, min(2*time.Second, time.Duration(200+r.IntN(3000))*ms))
				n.wait(time.Duration(200+r.IntN(1000)) * ms)
			}
			if len(n.log) > 0 {
				t.Fatalf("mode %s, seed %d:\n%s", cfgs[0].Mode, seed, strings.Join(n.log, "\n"))
			}
		}
	}
}

func TestFailoverAfterAnyStalls(t *testing.T) {
	for _, cfgs := range [][]Config{three(), priorities()} {
		for seed := range uint64(120) {
			n, r := defaultNet(t, cfgs, seed, []string{"", "test"}[seed%2]), rand.New(rand.NewPCG(seed, 2))
			for range r.IntN(5) {
				n.pauseSome(r, time.Duration(100+r.IntN(5000))*ms)
				n.wait(time.Duration(200+r.IntN(1000)) * ms)
			}
			n.until("g", 5*time.Second)
			n.down[n.active("g")] = true
			n.wait(3400 * ms) // which leaves 200 ms for the kernel and the announcement
			n.until("g", 0)
		}
	}
}

func TestSteadyLeaseDelaysNoHandover(t *testing.T) {
	for name, event := range map[string]func(*net, *Core) Output{
		"step-down":      func(n *net, c *Core) Output { return c.StepDown(n.now, "g", "d1") },
		"failed tracker": func(n *net, c *Core) Output { return c.SetFaulty(n.now, "g", "tracker") },
		"step-down without a successor": func(n *net, c *Core) Output {
			n.down["d1"] = true
			return c.StepDown(n.now, "g", "")
		},
	} {
		for _, cfgs := range [][]Config{three(), priorities()} {
			var logs []string
			for _, steady := range []string{"", "test"} {
				n := defaultNet(t, cfgs, 1, steady)
				n.do(n.core("d2"), event(n, n.core("d2")))
				n.wait(time.Second)
				logs = append(logs, strings.Join(n.log, "\n"))
			}
			if logs[0] != logs[1] || !strings.Contains(logs[0], " active ") {
				t.Errorf("%s:\n%s\nwith a steady lease:\n%s", name, logs[0], logs[1])
			}
		}
	}
}

func TestLongestLimitsSteadyLease(t *testing.T) {
	n := defaultNet(t, three(), 0, "")
	d2 := n.core("d2")
	d2.cfg.Longest = time.Second
	n.do(d2, d2.SetSteady(n.now, "hooks"))
	n.wait(time.Second)
	if st := d2.Status(n.now, "g"); st.Lease != time.Second || st.Steady != "hooks" || st.Strained != "" || len(n.leases) > 0 {
		t.Errorf("status %+v, events %q", st, n.leases)
	}
}

func TestSlowWitnessOnlyDelaysFailover(t *testing.T) {
	for _, trip := range [][2]int{{80, 80}, {280, 280}, {5, 200}, {5, 300}, {200, 700}, {900, 900}, {1500, 1500}} {
		for seed := range uint64(20) {
			n, r := defaultNet(t, three(), seed, []string{"", "test"}[seed%2]), rand.New(rand.NewPCG(seed, 3))
			n.lag = map[string]func() time.Duration{"w": func() time.Duration { return time.Duration(trip[0]+r.IntN(1+trip[1]-trip[0])) * ms }}
			n.wait(10 * time.Second)
			n.down["d2"] = true
			n.wait(3400*ms + 2*time.Duration(trip[1])*ms)
			before := len(n.log)
			n.wait(10 * time.Second)
			if n.active("g") != "d1" || len(n.log) > before {
				t.Fatalf("round trips of %v ms, seed %d:\n%s", trip, seed, strings.Join(n.log, "\n"))
			}
		}
	}
}

func TestPairAfterFault(t *testing.T) {
	cut := func(d time.Duration) func(*net) {
		return func(n *net) {
			n.cut = true
			n.wait(d)
			n.cut = false
		}
	}
	for name, test := range map[string]struct {
		fault func(*net)
		want  string
	}{
		"short cut": {cut(8 * time.Second), "d2"},
		"long cut":  {cut(20 * time.Second), "d1"},
		"short cut with preempt": {func(n *net) {
			n.core("d1").cfg.PreemptDelay = time.Minute
			cut(8 * time.Second)(n)
		}, "d1"},
		"the holder hangs": {func(n *net) { n.stop("d2", 8*time.Second) }, "d1"},
		"both links are lost": {func(n *net) {
			for _, c := range n.cores {
				n.do(c, c.SetLinkLost(n.now, "g", "no carrier"))
			}
			n.wait(5 * time.Second)
			for _, c := range n.cores {
				n.do(c, c.SetEligible(n.now, "g", true, ""))
				n.wait(time.Second)
			}
		}, "d2"},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(20) {
				n := defaultNet(t, priorities(), seed, "test")
				test.fault(n)
				for range 10 {
					n.wait(200 * ms)
					n.want("g", test.want)
				}
			}
		})
	}
}
