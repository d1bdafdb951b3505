package election

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// recording returns three nodes, with d1 active, whose records permit the leases that are requested.
func recording(t *testing.T) *net {
	t.Helper()
	n := newNet(t, three()...)
	n.run(time.Second)
	for _, c := range n.cores {
		n.permitLongLeases(c)
	}
	n.want("g", "d1")
	return n
}

// If a single stall cost the lease, later leases are long enough for such a stall.
func TestLeaseLostByOneStall(t *testing.T) {
	n := recording(t)
	n.stop("d1", 450*ms)
	n.run(n.now + time.Second)
	n.want("g", "d2")
	if !slices.ContainsFunc(n.log, func(l string) bool {
		return strings.HasSuffix(l, "d1 yielding lease not renewed: this node was not scheduled for 450ms")
	}) {
		t.Errorf("roles:\n%s", strings.Join(n.log, "\n"))
	}
	n.do(n.core("d1"), n.core("d1").Promote(n.now, "g", false))
	n.run(n.now + time.Second)
	n.want("g", "d1")
	if st := n.core("d1").Status(n.now, "g"); st.Lease < SteadyLease || st.Lease > SteadyLease*7/5 ||
		!strings.HasPrefix(st.Strained, "this node was not scheduled for 450ms") {
		t.Errorf("lease %v: %s", st.Lease, st.Strained)
	}
}

// Several consecutive stalls that cost the lease together are reported together.
func TestLeaseLostBySeveralStalls(t *testing.T) {
	n := recording(t)
	n.cut = true // its requests in between are too late
	for n.active("g") == "d1" {
		n.stop("d1", 100*ms)
		n.run(n.now + ms)
	}
	if last := n.log[len(n.log)-2]; !strings.Contains(last, "yielding lease not renewed: this node was not scheduled for 200ms") {
		t.Errorf("roles:\n%s", strings.Join(n.log, "\n"))
	}
}

// A network failure is reported as the reason for a lost lease even if the node was also called slightly late.
func TestNetworkFailureWithSmallDelay(t *testing.T) {
	n := recording(t)
	n.cut = true
	for n.active("g") == "d1" {
		n.stop("d1", 26*ms)
		n.run(n.now + 80*ms)
	}
	if last := n.log[len(n.log)-2]; !strings.Contains(last, "d2 (no answer), w (no answer)") {
		t.Errorf("roles:\n%s", strings.Join(n.log, "\n"))
	}
	if st := n.core("d1").Status(n.now, "g"); st.Strained != "" {
		t.Errorf("requests longer leases: %s", st.Strained)
	}
}

// The lease is what a majority has granted, whatever this node's own voter could grant.
func TestLeaseOfTheMajority(t *testing.T) {
	n := recording(t)
	d1 := n.core("d1")
	d1.recorded.Until, d1.recordAt = 0, Forever // its disk is full
	n.stop("d1", 150*ms)
	n.run(n.now + time.Second)
	n.want("g", "d1")
	st := d1.Status(n.now, "g")
	if other := n.core("d2").Status(n.now, "g"); st.Lease <= 400*ms || st.Lease != other.Lease || st.Cost < st.Lease || st.Cost > st.Lease+st.Lease/8 {
		t.Errorf("d1 has a lease of %v that costs %v, d2 reports one of %v", st.Lease, st.Cost, other.Lease)
	}
}

// A node that has just started, and has granted nothing yet, knows the lease of the active node.
func TestLeaseAfterRestart(t *testing.T) {
	n := delayed(t)
	long := n.core("d1").Status(n.now, "g").Lease
	cfg := n.core("d2").cfg
	cfg.Incarnation += 100
	cfg.Record = Record{Until: n.now + 5*time.Second, Lease: LongestLease}
	again, err := New(cfg, n.now)
	if err != nil {
		t.Fatal(err)
	}
	n.cores[1] = again
	n.do(again, again.SetEligible(n.now, "g", true, ""))
	n.run(n.now + 2*time.Second)
	if st := again.Status(n.now, "g"); st.Holder != "d1" || st.Lease != long {
		t.Errorf("the lease of %q is %v, want %v of d1", st.Holder, st.Lease, long)
	}
}

// Only a voter that still answers can be the reason for longer leases.
func TestReasonIsLiveVoter(t *testing.T) {
	n := delayed(t)
	n.stop("w", 450*ms)
	n.run(n.now + time.Second)
	n.down["d1"] = true
	n.run(n.now + 10*time.Second)
	n.want("g", "d2")
	if st := n.core("d2").Status(n.now, "g"); !strings.HasPrefix(st.Strained, "w ") {
		t.Errorf("with d1 down and w delayed: %q", st.Strained)
	}
}

// An active node reports longer leases when they start, and once when they have been short again for a while.
func TestLeaseChangesAreReported(t *testing.T) {
	n := delayed(t)
	n.stop("d2", 450*ms) // no lease depends on it
	n.run(n.now + 10*time.Minute)
	if len(n.leases) != 2 || !strings.HasPrefix(n.leases[0], "d1 ") || !strings.Contains(n.leases[0], "not scheduled for 150ms") || n.leases[1] != "d1 400ms " {
		t.Errorf("reported: %q", n.leases)
	}
}

// Without voters, a standby reports how long it would wait for the active node.
func TestCostWithoutVoters(t *testing.T) {
	n := newNet(t, priorities()...)
	n.run(2 * time.Second)
	d2 := n.core("d2")
	if st := d2.Status(n.now, "g"); st.Cost < 400*ms || st.Cost > 510*ms || st.Strained != "" {
		t.Errorf("standby: %v, %q", st.Cost, st.Strained)
	}
	n.stop("d2", 700*ms)
	n.run(n.now + time.Second)
	st := d2.Status(n.now, "g")
	if st.Cost < time.Second || !strings.Contains(st.Strained, "not scheduled for") {
		t.Errorf("after a stall: %v, %q", st.Cost, st.Strained)
	}
	n.down["d1"] = true
	n.run(n.now + st.Cost)
	n.want("g", "d2")
}
