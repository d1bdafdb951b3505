package election

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// stop suspends a node from the moment at which its next call is due.
func (n *net) stop(name string, d time.Duration) {
	n.run(n.core(name).Next() - 1)
	n.down[name] = true
	n.run(n.now + d)
	n.down[name] = false
}

// permitLongLeases gives a voter a record that permits leases of any length for an hour.
func (n *net) permitLongLeases(c *Core) {
	r := c.recorded
	r.Until, r.Lease = max(r.Until, n.now+time.Hour), LongestLease
	n.do(c, c.Recorded(n.now, r))
}

// delayed returns three nodes, with d1 active. It was not scheduled for a while and has had longer leases since.
func delayed(t *testing.T) *net {
	t.Helper()
	n := recording(t)
	n.stop("d1", 150*ms)
	n.run(n.now + time.Second)
	n.want("g", "d1")
	if st := n.core("d1").Status(n.now, "g"); st.Lease <= 400*ms || st.Cost < st.Lease || !strings.Contains(st.Strained, "not scheduled") {
		t.Fatalf("after a stall of 150 ms: %+v", st)
	}
	return n
}

// Longer leases tolerate longer delays, and get shorter when no more delays occur.
func TestLongerLeases(t *testing.T) {
	n := delayed(t)
	changes := len(n.log)
	for _, d := range []time.Duration{300 * ms, 600 * ms, 1500 * ms, 3 * time.Second, 5 * time.Second, 5 * time.Second} {
		n.stop("d1", d)
		n.run(n.now + 2*time.Second)
		n.want("g", "d1")
	}
	n.run(n.now + 10*time.Minute)
	if st := n.core("d1").Status(n.now, "g"); st.Lease != 400*ms || st.Strained != "" {
		t.Errorf("after ten calm minutes: %+v", st)
	}
	if len(n.log) != changes {
		t.Errorf("roles changed:\n%s", strings.Join(n.log, "\n"))
	}
}

// The length of the lease does not affect the duration of a handover, which takes a few messages.
func TestHandoverWithLongLeases(t *testing.T) {
	n := delayed(t)
	n.do(n.core("d2"), n.core("d2").Promote(n.now, "g", false))
	n.run(n.now + 6*ms)
	n.want("g", "d2")
	n.run(n.now + time.Second)
	n.do(n.core("d2"), n.core("d2").StepDown(n.now, "g", ""))
	n.run(n.now + 6*ms)
	n.want("g", "d1")
}

// A takeover is the busiest moment of a director, so its first lease must already be as long as its delays require.
func TestFirstLeaseOfDelayedStandby(t *testing.T) {
	n := newNet(t, durable(three()...)...)
	n.run(time.Second)
	n.stop("d2", 450*ms) // a standby is only due twice in each lease
	n.run(n.now + time.Second)
	n.do(n.core("d2"), n.core("d2").Promote(n.now, "g", false))
	n.run(n.now + 6*ms)
	n.want("g", "d2")
	changes := len(n.log)
	n.stop("d2", 500*ms)
	n.run(n.now + time.Second)
	if len(n.log) != changes {
		t.Errorf("roles changed:\n%s", strings.Join(n.log, "\n"))
	}
}

// A voter that may have granted longer leases before its restart waits until they have expired. The group is free once the holder releases
// it.
func TestGrantsOutliveVoterRestart(t *testing.T) {
	for _, again := range []bool{false, true} { // whether the holder continues
		n := delayed(t)
		n.down["d2"] = true
		n.run(n.now + time.Second)
		for i, name := range []string{"w", "d2"} {
			cfg := n.core(name).cfg
			cfg.Incarnation += 100
			cfg.Record = Record{Until: n.now + 5*time.Second, Lease: LongestLease}
			c, err := New(cfg, n.now)
			if err != nil {
				t.Fatal(err)
			}
			n.cores[2-i] = c
			n.do(c, c.SetEligible(n.now, "g", true, ""))
		}
		n.down["d2"], n.down["d1"] = false, !again
		n.run(n.now + 4900*ms)
		if !again {
			n.want("g", "")
			n.run(n.now + 700*ms)
			n.want("g", "d2")
			continue
		}
		n.want("g", "d1")
		n.do(n.core("d1"), n.core("d1").SetEligible(n.now, "g", false, "test"))
		n.run(n.now + 20*ms)
		n.want("g", "d2")
	}
}

// Directors are restarted in sequence while leases are long: the first one votes again when the second one stops.
func TestRestartsWithLongLeases(t *testing.T) {
	n := delayed(t)
	d2 := n.core("d2")
	n.down["d2"] = true
	cfg := d2.cfg
	cfg.Incarnation += 100
	cfg.Record = Record{Until: d2.Promised(), Lease: LongestLease}
	n.run(cfg.Record.Until + 100*ms) // its grants have expired, but not the time that it recorded in advance
	again, err := New(cfg, n.now)
	if err != nil {
		t.Fatal(err)
	}
	n.cores[slices.Index(n.cores, d2)] = again
	n.down["d2"] = false
	n.do(again, again.SetEligible(n.now, "g", true, ""))
	n.run(n.now + time.Second)
	n.want("g", "d1")
	n.do(n.core("d1"), n.core("d1").StepDown(n.now, "g", ""))
	n.run(n.now + 20*ms)
	n.want("g", "d2")
	n.down["d1"] = true
	for range 200 {
		n.run(n.now + 100*ms)
		n.want("g", "d2")
	}
}

// A director that is restarted on a busy machine requests long leases immediately, and short ones once no more delays occur.
func TestDelaysSurviveRestart(t *testing.T) {
	n := delayed(t)
	d1 := n.core("d1")
	cfg := d1.cfg
	cfg.Incarnation += 100
	cfg.Delays = d1.Delays()
	n.do(d1, d1.StepDown(n.now, "g", "d2"))
	n.run(n.now + time.Second)
	n.want("g", "d2")
	again, err := New(cfg, n.now)
	if err != nil {
		t.Fatal(err)
	}
	n.cores[slices.Index(n.cores, d1)] = again
	n.permitLongLeases(again)
	n.do(again, again.SetEligible(n.now, "g", true, ""))
	n.run(n.now + time.Second)
	n.do(again, again.Promote(n.now, "g", false))
	n.run(n.now + time.Second)
	n.want("g", "d1")
	if st := again.Status(n.now, "g"); st.Lease <= 400*ms || !strings.Contains(st.Strained, "not scheduled") {
		t.Errorf("after the restart: %+v", st)
	}
	n.run(n.now + 10*time.Minute)
	if st := again.Status(n.now, "g"); st.Lease != 400*ms {
		t.Errorf("after ten calm minutes: %+v", st)
	}

	cfg.Delays.At = n.now + time.Hour // from another clock
	if strange, err := New(cfg, n.now); err != nil || strange.Delays() != (Delays{}) {
		t.Errorf("delays in the future are accepted: %+v, %v", strange.Delays(), err)
	}
}

// Requests that a cut cable has delayed do not lengthen leases: the voters have answered in time.
func TestOutageIsNoDelay(t *testing.T) {
	n := newNet(t, three()...)
	n.run(time.Second)
	n.do(n.core("d1"), n.core("d1").SetEligible(n.now, "g", false, "interface eth0 has no carrier"))
	delayed := 0
	for back := n.now + 2*time.Second; n.now < back; n.run(n.now + ms/2) {
		n.mail = slices.DeleteFunc(n.mail, func(l letter) bool { return l.to == "d1" })
		for i := range n.mail { // packets wait for the address of their next hop to be resolved
			if l := &n.mail[i]; l.from == "d1" && l.at < back {
				l.at = back + ms
				delayed++
			}
		}
	}
	if delayed == 0 {
		t.Fatal("d1 does not release the group")
	}
	n.do(n.core("d1"), n.core("d1").SetEligible(n.now, "g", true, ""))
	n.run(n.now + time.Second)
	n.do(n.core("d1"), n.core("d1").Promote(n.now, "g", false))
	n.run(n.now + 100*ms)
	n.want("g", "d1")
	if st := n.core("d1").Status(n.now, "g"); st.Strained != "" {
		t.Errorf("the lease is %v: %s", st.Lease, st.Strained)
	}
}

// Voters without a record grant the configured lease, and a candidate does not count on more.
func TestVotersWithoutRecord(t *testing.T) {
	n := newNet(t, three()...)
	n.run(time.Second)
	n.stop("d1", 150*ms)
	n.run(n.now + time.Second)
	st := n.core("d1").Status(n.now, "g")
	if st.Strained == "" || st.Margin > 320*ms {
		t.Errorf("requests longer leases (%q), and has one that expires in %v", st.Strained, st.Margin)
	}
	n.down["d1"] = true
	n.run(n.now + 460*ms)
	n.want("g", "d2")
}

// A change is confirmed immediately even if leases have just become shorter, while the previous longer one has not expired.
func TestConfirmsWhenLeasesGetShorter(t *testing.T) {
	n := delayed(t)
	n.stop("d1", 300*ms)
	n.run(n.now + time.Second)
	d1 := n.core("d1")
	long := d1.Status(n.now, "g").Lease
	for d1.Status(n.now, "g").Lease >= long {
		if n.run(n.now + 10*ms); n.now > 10*time.Minute {
			t.Fatalf("the lease stays %v", long)
		}
	}
	v := Version{5, 1}
	n.do(d1, d1.SetStored(n.now, v))
	n.do(d1, d1.SetAcknowledged(n.now, v))
	n.run(n.now + 3*ms)
	if got := d1.Confirmed("g"); got != v {
		t.Errorf("%v is confirmed, want %v", got, v)
	}
}

// These are the figures in docs/guarantees.md#longer-leases: the lease after stalls of all nodes, and when it is normal again.
func TestLeaseAfterStalls(t *testing.T) {
	for _, test := range []struct {
		name                   string
		stalls                 []time.Duration // 10 s apart
		longest, lease, normal time.Duration
	}{
		{"one of 100 ms", []time.Duration{100 * ms}, SteadyLease, 490 * ms, 30 * time.Second},
		{"one of 175 ms", []time.Duration{175 * ms}, SteadyLease, SteadyLease, 5 * time.Minute},
		{"two of 3 s", []time.Duration{3 * time.Second, 3 * time.Second}, SteadyLease, SteadyLease, 5 * time.Minute},
		{"two of 3 s with an explicit lease", []time.Duration{3 * time.Second, 3 * time.Second}, LongestLease, LongestLease, 5 * time.Minute},
	} {
		t.Run(test.name, func(t *testing.T) {
			cfgs := three()
			for i := range cfgs {
				cfgs[i].Lease, cfgs[i].Longest, cfgs[i].Durable = 350*ms, test.longest, true
			}
			n := newNet(t, cfgs...)
			for _, d := range test.stalls {
				n.run(n.now + 10*time.Second)
				n.run(n.core(n.active("g")).Next() - 1)
				n.now += d + 1 // all nodes stop, as on one hypervisor
			}
			end := n.now
			lease := func() time.Duration { return n.core(n.active("g")).Status(n.now, "g").Lease }
			n.run(end + 5*time.Second)
			if got := lease(); got != test.lease {
				t.Errorf("the lease is %v, want %v", got, test.lease)
			}
			for lease() > 350*ms && n.now < end+time.Hour {
				n.run(n.now + time.Second)
			}
			if got := n.now - end; got > test.normal+5*time.Second {
				t.Errorf("the lease is normal after %v, want at most %v", got, test.normal)
			}
		})
	}
}

// A holder that receives nothing still renews its lease with the voters. It is replaced within one lease all the same.
func TestDeafHolderIsReplaced(t *testing.T) {
	n := newNet(t, three()...)
	n.run(time.Second)
	for end := n.now + 400*ms; n.now < end; n.run(n.now + ms/2) {
		n.mail = slices.DeleteFunc(n.mail, func(l letter) bool { return l.to == "d1" })
	}
	n.want("g", "d2")
}
