package election

import (
	"strings"
	"testing"
	"time"
)

// A deferring candidate does not preempt, but takes a group whose holder has failed.
func TestDeferringCandidateDoesNotPreempt(t *testing.T) {
	for _, cfgs := range [][]Config{three(), priorities()} {
		cfgs[0].PreemptDelay = time.Second
		n := newNet(t, cfgs...)
		d1, d2 := n.core("d1"), n.core("d2")
		n.run(3 * time.Second)
		n.want("g", "d1")
		n.do(d1, d1.Defer(n.now, "g", true))
		n.do(d2, d2.Promote(n.now, "g", false))
		n.run(n.now + 20*time.Second)
		n.want("g", "d2")
		n.do(d1, d1.Defer(n.now, "g", false))
		n.run(n.now + 3*time.Second)
		n.want("g", "d1")
		n.do(d1, d1.Defer(n.now, "g", true))
		n.do(d2, d2.Promote(n.now, "g", false))
		n.run(n.now + 3*time.Second)
		n.down["d2"] = true
		n.run(n.now + time.Second)
		if got := n.active("g"); !strings.Contains(got, "d1") {
			t.Errorf("active after the failure of d2: %q", got)
		}
	}
}

// After a failure, a candidate of lower priority goes before one that defers.
func TestDeferringCandidateGoesLast(t *testing.T) {
	names := []string{"d1", "d2", "d3"}
	for _, mode := range []Mode{LeaseMode, PriorityMode} {
		var cfgs []Config
		for i, name := range names {
			cfgs = append(cfgs, Config{Self: name, Candidate: true, Voters: names, Candidates: names, Mode: mode, Priority: uint8(250 - 100*i)})
		}
		n := newNet(t, cfgs...)
		n.run(3 * time.Second)
		n.want("g", "d1")
		d2 := n.core("d2")
		n.do(d2, d2.Defer(n.now, "g", true))
		n.run(n.now + time.Second)
		n.down["d1"] = true
		n.run(n.now + 3*time.Second)
		if got := n.active("g"); !strings.Contains(got, "d3") || strings.Contains(got, "d2") {
			t.Errorf("mode %d: active: %q, want d3", mode, got)
		}
	}
}
