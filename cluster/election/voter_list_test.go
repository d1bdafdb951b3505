package election

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"
)

// player runs one sequence of events in the cluster of an exploration with lists of voters.
type player struct {
	*world
	t     *testing.T
	since time.Duration // last moment with an active director
	gap   time.Duration // longest time without one
}

func play(t *testing.T, x exploration) *player {
	x.replace, x.faults = true, 99
	p := &player{t: t}
	log := func(format string, args ...any) {
		if strings.Contains(format, "saves list") || strings.Contains(format, " is %v") || strings.HasPrefix(format, "%8v %s %s") {
			t.Logf("%8v "+strings.TrimPrefix(format, "%8v "), append([]any{p.now}, args[strings.Count(format[:3], "%8v"):]...)...)
		}
	}
	p.world = x.world(nil)
	p.trace, p.since = log, p.now
	return p
}

// pass runs the cluster for a number of leases.
func (p *player) pass(leases time.Duration) {
	for end := p.now + leases*exploredLease; p.now < end || len(p.queue) > 0; {
		if p.do(p.steps(nil)[0]); p.serves(0) || p.serves(1) {
			p.since = p.now
		}
		p.gap = max(p.gap, p.now-p.since)
	}
}

// then performs an action on a node and runs the cluster for a number of leases.
func (p *player) then(a action, i int8, leases time.Duration) {
	p.do(step{action: a, on: i})
	p.pass(leases)
}

// until runs the cluster until a condition is met.
func (p *player) until(what string, is func() bool) {
	p.t.Helper()
	for end := p.now + 20*exploredLease; !is(); p.do(p.steps(nil)[0]) {
		if p.now > end {
			p.t.Fatalf("never: %s", what)
		}
	}
}

// listed fails unless these nodes have a list on their disks.
func (p *player) listed(want string, nodes ...int) {
	p.t.Helper()
	for _, i := range nodes {
		if l := p.nodes[i].list; l.Old != want || l.New != want {
			p.t.Errorf("%s has list %d.%d: %v, want %s", nodeNames[i], l.Epoch, l.Step, l, want)
		}
	}
}

func (p *player) safe() {
	p.t.Helper()
	if p.failure != "" {
		p.t.Error(p.failure)
	}
}

// The steps of docs/operations.md never leave the group without an active director. Afterwards the replaced voter may fail together with a
// director.
func TestVoterReplaced(t *testing.T) {
	p := play(t, exploration{})
	p.replaceVoter()
}

func (p *player) replaceVoter() {
	p.t.Helper()
	p.then(startNew, 3, 2)
	p.then(edit, 1, 2)
	p.then(edit, 2, 2)
	p.then(stepDown, 0, 1)
	p.then(edit, 0, 4)
	p.listed(newVoters, 0, 1, 3)
	if p.gap > 0 {
		p.t.Errorf("no active director for %v", p.gap)
	}
	p.then(crash, 2, 2)
	p.then(crash, 0, 4)
	if p.safe(); !p.serves(1) {
		p.t.Error("d1 is not active with only x")
	}
}

// A voter that has failed can be replaced in the same way.
func TestLostVoterReplaced(t *testing.T) {
	p := play(t, exploration{})
	p.then(crash, 2, 2)
	p.then(startNew, 3, 2)
	p.then(edit, 1, 2)
	p.then(stepDown, 0, 1)
	p.listed(oldVoters, 0, 1)
	p.then(edit, 0, 4)
	p.listed(newVoters, 0, 1, 3)
	if p.safe(); p.gap > 0 {
		t.Errorf("no active director for %v", p.gap)
	}
}

// A mistake in a single file has no effect.
func TestListOfOneFile(t *testing.T) {
	p := play(t, exploration{files: [maxNodes]string{1: "d1"}})
	p.then(edit, 1, 2)
	p.then(stepDown, 0, 2)
	p.listed(oldVoters, 0, 1, 2)
	p.then(crash, 1, 4)
	if p.safe(); !p.serves(0) {
		t.Error("d0 does not take over")
	}
}

// The first start requires all voters, or a majority after a while.
func TestFirstStart(t *testing.T) {
	p := play(t, exploration{noLists: true, cold: true})
	p.pass(3)
	if p.safe(); p.gap > 2*exploredLease {
		t.Errorf("with all voters it takes %v", p.gap)
	}
	p.listed(oldVoters, 0, 1, 2)

	p = play(t, exploration{noLists: true, cold: true})
	p.crash(2)
	p.pass(FoundingDelay / exploredLease * 8 / 10) // clocks may be fast
	if p.serves(0) || p.serves(1) {
		t.Error("a majority has not waited for w")
	}
	p.pass(FoundingDelay / exploredLease * 4 / 10)
	if p.safe(); !p.serves(0) && !p.serves(1) {
		t.Fatalf("no director is active without w: %s", p.nodes[0].core.Status(p.local(0), "g").Waiting)
	}
	p.then(restart, 2, 2)
	p.listed(oldVoters, 0, 1, 2)
}

// In a new cluster, the directors start in any order within seconds, and the one with the highest priority becomes active. The others are not faster
// because they find all voters running.
func TestFirstStartPrefersPriority(t *testing.T) {
	for _, order := range [][]string{{"d1", "w", "d2"}, {"w", "d1", "d2"}, {"d1", "d2", "w"}, {"d2", "w", "d1"}, {"w", "d2", "d1"}, {"d2", "d1", "w"}} {
		for apart := time.Duration(0); apart <= 900*ms; apart += 30 * ms {
			cfgs := map[string]Config{}
			for _, cfg := range three() {
				cfg.Lists, cfg.Lease, cfg.Priority = map[string]VoterList{}, time.Second, cmp.Or(min(cfg.Priority, 150), 100)
				cfgs[cfg.Self] = cfg
			}
			n := newNet(t)
			for i, name := range order {
				n.run(time.Duration(i) * apart)
				cfg := cfgs[name]
				cfg.Incarnation, cfg.Seed, cfg.PreemptDelay, cfg.Groups = uint64(i+1)*2, uint64(apart)+uint64(i), -1, []string{"g"}
				n.add(cfg)
			}
			for n.run(n.now + 10*ms); n.active("g") == "" && n.now < 10*time.Second; n.run(n.now + 10*ms) {
			}
			if got := n.active("g"); got != "d1" {
				t.Errorf("started %v, %v apart: %q is active at %v", order, apart, got, n.now)
			}
		}
	}
}

// lose delays all packets in flight forever.
func (p *player) lose() {
	for len(p.queue) > 0 {
		p.do(step{action: delay})
	}
}

// Two directors want different lists in turn, and each is isolated when it has sent its list to x only, or to no other node. A director that
// completes another one's change must order it again first.
func TestTwoWantedLists(t *testing.T) {
	for _, noStamp := range []bool{true, false} {
		p := play(t, exploration{files: [maxNodes]string{0: "d0,w,x"}, broken: broken{noStamp: noStamp, anyWanted: true}})
		p.then(startNew, 3, 2)
		p.then(edit, 1, 2)
		p.do(step{action: stepDown, on: 0})
		p.until("d1 orders its list", func() bool { return p.nodes[1].list.Changing() })
		p.do(step{action: partition, on: 2}) // d0 and w, d1 and x
		p.pass(1)
		p.do(step{action: edit, on: 0})
		p.until("d0 orders its list", func() bool { return p.nodes[0].list.Changing() })
		p.lose()
		p.do(step{action: isolate, on: 0})
		p.do(step{action: heal})
		p.until("d1 has its list", func() bool { return p.nodes[1].list.Old == newVoters })
		p.do(step{action: partition, on: 2})
		p.do(step{action: reconnect, on: 0})
		p.pass(5)
		if got := p.failure != ""; got != noStamp {
			t.Errorf("rule disabled: %v, failure: %q", noStamp, p.failure)
		}
	}
}

// A director that was isolated while the list changed contacts the voters of the old one.
func TestOldList(t *testing.T) {
	for _, anyList := range []bool{true, false} {
		p := play(t, exploration{broken: broken{anyList: anyList}})
		p.then(startNew, 3, 2)
		p.then(edit, 1, 2)
		p.then(edit, 2, 2)
		p.then(isolate, 0, 4)
		p.listed(newVoters, 1, 3)
		p.do(step{action: partition, on: 2})
		p.then(reconnect, 0, 5)
		if got := p.failure != ""; got != anyList {
			t.Errorf("rule disabled: %v, failure: %q", anyList, p.failure)
		}
	}
}

// A majority of the voters is lost permanently, and the operator forces the list in the file of the remaining director. A lost voter that returns learns the new list.
func TestForceVoters(t *testing.T) {
	p := play(t, exploration{files: [maxNodes]string{"d1,x", "d1,x", "d1,x", "d1,x"}})
	p.nodes[3].file = "d1,x"
	p.then(crash, 2, 1)
	p.then(crash, 0, 4)
	p.then(startNew, 3, 2)
	p.then(edit, 1, 8)
	if p.listed(oldVoters, 1); p.serves(1) {
		t.Error("active without a majority")
	}
	p.act(1, p.nodes[1].core.ForceVoters(p.local(1)))
	p.pass(4)
	if p.listed("d1,x", 1, 3); !p.serves(1) {
		t.Errorf("not active with the forced list: %s", p.nodes[1].core.Status(p.local(1), "g").Waiting)
	}
	p.then(restart, 0, 4)
	if p.safe(); !p.serves(1) || p.serves(0) {
		t.Error("the returned director interferes")
	}
	p.listed("d1,x", 0)
}

// Without the joint list, a partition leaves an active director on each side.
func TestJointList(t *testing.T) {
	for _, noJoint := range []bool{true, false} {
		p := play(t, exploration{broken: broken{noJoint: noJoint}})
		p.then(startNew, 3, 2)
		p.then(edit, 1, 2)
		p.then(edit, 2, 2)
		p.do(step{action: stepDown, on: 0})
		p.until("d1 orders a list", func() bool { return p.nodes[1].list.New == newVoters })
		p.lose()
		p.do(step{action: partition, on: 2}) // d0 and w, d1 and x
		p.pass(5)
		if got := p.failure != ""; got != noJoint {
			t.Errorf("rule disabled: %v, failure: %q", noJoint, p.failure)
		}
	}
}

// The manual tells operators to wait for the event. After a power failure, all nodes start with the joint list.
func TestChangeIsReportedAfterStartWithJointList(t *testing.T) {
	joint := VoterList{Epoch: 1, Step: 1, Old: "a,b,c", New: "a,b,d"}
	c, err := New(Config{Self: "a", Candidate: true, Voters: joint.Names(), Groups: []string{"g"}, Lease: time.Second, Incarnation: 2,
		Lists: map[string]VoterList{"g": joint}}, 0)
	if err != nil {
		t.Fatal(err)
	}
	events := c.ForceVoters(time.Second).Events
	if !slices.ContainsFunc(events, func(e Event) bool { return e.Kind == VotersChanged && e.Why == "a, b, d (were a, b, c)" }) {
		t.Errorf("events: %+v", events)
	}
}
