package election

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// Voters keep the change of a restated version across a restart, and pass it to a candidate that missed the takeover.
func TestVotersStoreChange(t *testing.T) {
	change, restated := Version{5, 1}, Version{6, 1}
	for _, test := range []struct {
		name    string
		then    Version // acknowledged afterwards
		reports bool
	}{
		{name: "only a takeover", reports: true},
		{name: "a later change", then: Version{6, 2}},
		{name: "a later takeover whose change is unknown", then: Version{7, 1}},
	} {
		t.Run(test.name, func(t *testing.T) {
			cfgs := three()
			cfgs[2].Durable = true
			n := newNet(t, cfgs...)
			witness := cfgs[2].Self
			n.do(n.core("d2"), n.core("d2").SetStored(n.now, change))
			n.run(time.Second)
			n.want("g", "d1")
			n.down["d2"] = true
			n.do(n.core("d1"), n.core("d1").SetRestated(n.now, restated, change))
			n.do(n.core("d1"), n.core("d1").SetAcknowledged(n.now, test.then))
			n.run(n.now + time.Second)
			n.restart(witness)
			n.down["d1"] = true
			n.run(n.now + 10*ms) // until its last messages are lost
			n.down["d2"] = false
			n.core("d2").due = Forever
			n.run(n.now + 3*time.Second)
			n.want("g", "")
			i := slices.IndexFunc(n.event, func(e Event) bool { return e.Kind == Restated })
			if (i >= 0) != test.reports || i >= 0 && (n.event[i].Version != restated || n.event[i].Change != change) {
				t.Errorf("events %+v", n.event)
			}
		})
	}
}

// No schedule lets a director that rebuilds a restated version serve without an acknowledged change.
func TestExplorerWithRestatements(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	x := exploration{faults: 2, horizon: exploredLease / 2, only: []action{crash, stepDown}, quiet: true, change: true, restate: true}
	if failure, _ := x.explore(); failure != "" || x.rebuilt == 0 {
		t.Errorf("%d versions rebuilt, failure %q", x.rebuilt, failure)
	}
	x.broken.staleChange = true
	if failure, _ := x.explore(); failure == "" {
		t.Error("a stale change was not detected")
	}
}

// The two sides of a partition never use the same epoch, and an active node leaves an epoch that a stored change has overtaken.
func TestEpochsInPriorityMode(t *testing.T) {
	n := newNet(t, priorities()...)
	n.cut = true
	n.run(time.Minute)
	seen := make(map[uint64]bool)
	for _, name := range []string{"d1", "d2"} {
		c := n.core(name)
		for used := range uint64(4) {
			used = 1000 + 10*used + used%2
			out := c.SetUsedEpoch(n.now, used)
			if len(out.Roles) != 1 || !out.Roles[0].Continued || out.Roles[0].Epoch <= used || seen[out.Roles[0].Epoch] {
				t.Fatalf("%s after epoch %d: %+v", name, used, out.Roles)
			}
			seen[out.Roles[0].Epoch] = true
		}
	}
}

// A holder whose epoch a stored change has overtaken makes way for a later one.
func TestOvertakenLease(t *testing.T) {
	n := newNet(t, three()...)
	n.run(time.Second)
	for _, name := range []string{"d1", "d2"} {
		n.do(n.core(name), n.core(name).SetUsedEpoch(n.now, 1000))
	}
	n.run(n.now + time.Second)
	if holder := n.active("g"); holder == "" || n.core(holder).Status(n.now, "g").Epoch <= 1000 {
		t.Errorf("roles:\n%s", strings.Join(n.log, "\n"))
	}
}

// After a split brain of two directors, the loser and a third one do not take the group in turn.
func TestSplitBrainOfThreeEnds(t *testing.T) {
	var cfgs []Config
	names := []string{"d1", "d2", "d3"}
	for _, name := range names {
		cfgs = append(cfgs, Config{Self: name, Candidate: true, Candidates: names, Mode: PriorityMode})
	}
	n := newNet(t, cfgs...)
	n.run(time.Second)
	n.do(n.core("d1"), n.core("d1").Promote(n.now, "g", false))
	n.run(n.now + time.Second)
	n.want("g", "d1")
	before := len(n.log)
	n.core("d2").contests[0].takeOverAt = n.now
	n.do(n.core("d2"), n.core("d2").Tick(n.now))
	n.run(n.now + 5*time.Second)
	n.want("g", "d1")
	if log := strings.Join(n.log[before:], "\n"); strings.Contains(log, "d3") {
		t.Errorf("roles:\n%s", log)
	}
}
