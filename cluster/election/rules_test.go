package election

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestConfigRefused(t *testing.T) {
	long := strings.Repeat("n", 64)
	many := func(n int) (names []string) {
		for i := range n {
			names = append(names, fmt.Sprintf("n%02d", i))
		}
		return names
	}
	for _, test := range []struct {
		change func(*Config)
		want   string
	}{
		{func(c *Config) { c.Self = "" }, "Self: a name (\"\") must be between 1 and 63 bytes"},
		{func(c *Config) { c.Self = long }, "between 1 and 63 bytes"},
		{func(c *Config) { c.Voters = nil }, "Voters: 0 names, must be between 1 and 15"},
		{func(c *Config) { c.Voters = many(16) }, "Voters: 16 names"},
		{func(c *Config) { c.Voters = []string{"a", "b", "a"} }, `Voters: "a" is listed twice`},
		{func(c *Config) { c.Candidates = many(65) }, "Candidates: 65 names, must be between 0 and 64"},
		{func(c *Config) { c.Candidates = []string{"b"} }, `"a" is a candidate but missing from the list`},
		{func(c *Config) { c.Groups = many(65) }, "Groups: 65 names, must be between 1 and 64"},
		{func(c *Config) { c.Groups = []string{""} }, "Groups: a name"},
		{func(c *Config) { c.Lease = 99 * ms }, "Lease (99ms) must be between 100ms and 1m0s"},
		{func(c *Config) { c.Lease = 61 * time.Second }, "Lease (1m1s)"},
		{func(c *Config) { c.Drift = 201 * ms }, "Drift (201ms) must be between 0 and half of the lease (200ms)"},
		{func(c *Config) { c.Drift = -1 }, "Drift"},
		{func(c *Config) { c.GiveUp = 101 * ms }, "GiveUp (101ms) must be between 0 and a quarter of the lease (100ms)"},
		{func(c *Config) { c.Priority = 255 }, "Priority (255) must be between 1 and 254"},
		{func(c *Config) { c.Incarnation = 0 }, "Incarnation must not be 0"},
		{func(c *Config) { c.Mode = 2 }, "Mode (2) must be LeaseMode or PriorityMode"},
		{func(c *Config) { c.Mode = PriorityMode; c.Candidates = nil }, "Candidates: 0 names, must be between 1 and 64"},
	} {
		cfg := Config{Self: "a", Candidate: true, Voters: []string{"a"}, Groups: []string{"g"}, Lease: 400 * ms, Incarnation: 1}
		if _, err := New(cfg, 0); err != nil {
			t.Fatal(err)
		}
		test.change(&cfg)
		if _, err := New(cfg, 0); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v, want %q", err, test.want)
		}
	}
}

func TestOneVoter(t *testing.T) {
	n := newNet(t, Config{Self: "d1", Candidate: true, Voters: []string{"d1"}})
	n.run(500 * ms)
	n.want("g", "d1")
	n.run(time.Minute)
	if len(n.log) != 1 || n.sent != 0 {
		t.Errorf("%d messages, roles:\n%s", n.sent, strings.Join(n.log, "\n"))
	}
}

// Both of two voters are required, which is why a pair of directors needs a witness.
func TestTwoVoters(t *testing.T) {
	v := []string{"d1", "d2"}
	n := newNet(t, Config{Self: "d1", Candidate: true, Voters: v}, Config{Self: "d2", Candidate: true, Voters: v})
	n.run(time.Second)
	first := n.active("g")
	if first == "" {
		t.Fatal("no node is active")
	}
	n.down[map[string]string{"d1": "d2", "d2": "d1"}[first]] = true
	n.run(n.now + time.Second)
	n.want("g", "")
	if s := n.core(first).Status(n.now, "g"); !strings.Contains(s.Waiting, "1 of the required 2 voters would grant") {
		t.Errorf("status is %q", s.Waiting)
	}
}

func TestPreempts(t *testing.T) {
	cfgs := three()
	cfgs[0].PreemptDelay = 2 * time.Second
	n := newNet(t, cfgs...)
	n.down["d1"] = true
	n.run(time.Second)
	n.want("g", "d2")
	n.down["d1"] = false
	n.core("d1").due = Forever // it starts now, which does not count as a delay
	n.run(n.now + 1900*ms)
	n.want("g", "d2")
	n.run(n.now + 800*ms)
	n.want("g", "d1")
	if len(n.event) != 1 || n.event[0].Kind != HandOverAsked || n.event[0].Peer != "d1" {
		t.Errorf("events %+v", n.event)
	}
	n.run(n.now + 10*time.Second)
	n.want("g", "d1")
}

// HoldPreemptUntil prevents a node from requesting a handover, however long it has been eligible. It still takes a group without a holder.
func TestHoldPreempt(t *testing.T) {
	for _, cfgs := range [][]Config{three(), priorities()} {
		cfgs[0].PreemptDelay = time.Second
		n := newNet(t, cfgs...)
		d1 := n.core("d1")
		n.do(d1, d1.SetEligible(n.now, "g", false, "test"))
		n.run(3 * time.Second)
		n.want("g", "d2")
		n.do(d1, d1.HoldPreemptUntil(n.now, Forever))
		n.do(d1, d1.SetEligible(n.now, "g", true, ""))
		n.run(n.now + 20*time.Second)
		n.want("g", "d2")
		n.do(d1, d1.HoldPreemptUntil(n.now, 0))
		n.run(n.now + 2*time.Second)
		n.want("g", "d1")
		n.do(d1, d1.HoldPreemptUntil(n.now, Forever))
		n.do(d1, d1.StepDown(n.now, "g", ""))
		n.run(n.now + 3*time.Second)
		n.want("g", "d2")
		n.down["d2"] = true
		n.run(n.now + 10*time.Second)
		if got := n.active("g"); !strings.Contains(got, "d1") {
			t.Errorf("active: %q", got)
		}
	}
}

// Each half has a different configuration hash: neither elects with the other.
func TestOtherConfig(t *testing.T) {
	cfgs := three()
	cfgs[1].Lease = 500 * ms
	cfgs[2].Lease = 500 * ms
	n := newNet(t, cfgs...)
	n.run(5 * time.Second)
	n.want("g", "d2")
	peers := map[string]int{}
	for _, e := range n.event {
		if e.Kind == ConfigMismatch {
			peers[e.Peer]++
		}
	}
	// d1 about d2 and w, d2 about d1, w about d1
	if peers["d1"] != 2 || peers["d2"] != 1 || peers["w"] != 1 {
		t.Errorf("mismatches reported: %v", peers)
	}
	if s := n.core("d1").Status(n.now, "g"); !strings.Contains(s.Waiting, "d2 is active with other settings") {
		t.Errorf("status is %q", s.Waiting)
	}
	fixed := func(e Event) bool { return e.Kind == MismatchFixed && e.Peer == "d1" }
	if slices.ContainsFunc(n.event, fixed) {
		t.Error("d1 is reported as fixed while it differs")
	}
	n.core("d1").cfg.Lease = 500 * ms
	n.restart("d1")
	n.run(n.now + 5*time.Second)
	if !slices.ContainsFunc(n.event, fixed) {
		t.Error("d1 is not reported as fixed")
	}
}

// The message that a group is free may be lost.
func TestLostFreedMessage(t *testing.T) {
	n := newNet(t, three()...)
	n.run(time.Second)
	n.down["d1"] = true
	n.run(n.now + 300*ms)
	for range 40 { // in steps, so that no Freed of a witness survives
		n.run(n.now + 10*ms)
		for i := 0; i < len(n.mail); i++ {
			if n.mail[i].m.Class == Note {
				n.mail = append(n.mail[:i], n.mail[i+1:]...)
				i--
			}
		}
	}
	n.run(n.now + 200*ms)
	n.want("g", "d2")
}

// A witness that restarts grants the group to the active director again, even if its vote is required for the majority.
func TestVoterRestartKeepsActiveNode(t *testing.T) {
	n := newNet(t, three()...)
	n.run(time.Second)
	n.down["d2"] = true
	n.run(n.now + time.Second)
	for range 5 {
		cfg := n.core("w").cfg
		cfg.Incarnation += 100
		w, err := New(cfg, n.now)
		if err != nil {
			t.Fatal(err)
		}
		n.cores[2] = w
		n.run(n.now + 777*ms)
		n.want("g", "d1")
	}
	if len(n.log) != 1 {
		t.Errorf("roles changed:\n%s", strings.Join(n.log, "\n"))
	}
}

func TestOldVersionWaits(t *testing.T) {
	n := newNet(t, three()...)
	n.run(time.Second)
	v := Version{5, 1}
	n.do(n.core("d1"), n.core("d1").SetStored(n.now, v))
	n.do(n.core("d1"), n.core("d1").SetAcknowledged(n.now, v))
	if got := n.core("d1").Confirmed("g"); got != (Version{}) {
		t.Errorf("%v is confirmed before any node knows it", got)
	}
	n.run(n.now + 3*ms)
	if got := n.core("d1").Confirmed("g"); got != v {
		t.Errorf("%v is confirmed, want %v", got, v)
	}
	n.down["d1"] = true
	n.run(n.now + 3*time.Second)
	n.want("g", "")
	if len(n.event) != 1 || n.event[0].Kind != VersionRefused || n.event[0].Version != v {
		t.Errorf("events %+v", n.event)
	}
	n.do(n.core("d2"), n.core("d2").SetStored(n.now, v))
	n.run(n.now + 50*ms)
	n.want("g", "d2")

	n.down["d1"], n.down["d2"] = false, false
	n.do(n.core("d2"), n.core("d2").SetAcknowledged(n.now, Version{6, 1})) // stored nowhere
	n.run(n.now + time.Second)
	n.do(n.core("d2"), n.core("d2").SetEligible(n.now, "g", false, "maintenance"))
	n.run(n.now + time.Second)
	n.want("g", "")
	n.do(n.core("d1"), n.core("d1").Promote(n.now, "g", true))
	n.run(n.now + 100*ms)
	n.want("g", "d1")
}

// 64 groups with long names fit into one message for each voter and renewal.
func TestManyGroups(t *testing.T) {
	cfgs := three()
	var groups []string
	for i := range MaxGroups {
		groups = append(groups, fmt.Sprintf("%063d", i))
	}
	for i := range cfgs {
		cfgs[i].Groups = groups
	}
	n := newNet(t, cfgs...)
	n.run(5 * time.Second)
	for _, g := range groups {
		n.want(g, "d1")
	}
	n.sent = 0
	n.run(n.now + 4*time.Second)
	// In 4 s 40 renewals, and 20 or 21 probes by the standby; both to two other nodes. Answers to a probe name the
	// holder 64 times and need two messages.
	if n.sent > 40*2*2+21*2*3 {
		t.Errorf("%d messages in 10 leases", n.sent)
	}
	n.down["d1"] = true
	n.run(n.now + 460*ms)
	for _, g := range groups {
		n.want(g, "d2")
	}
}

// Two groups may be held by two nodes.
func TestTwoGroups(t *testing.T) {
	cfgs := three()
	for i := range cfgs {
		cfgs[i].Groups = []string{"a", "b"}
	}
	n := newNet(t, cfgs...)
	n.run(time.Second)
	n.do(n.core("d1"), n.core("d1").StepDown(n.now, "b", "d2"))
	n.run(n.now + 3*time.Second)
	n.want("a", "d1")
	n.want("b", "d2")
	n.down["d1"] = true
	n.run(n.now + 420*ms)
	n.want("a", "d2")
	n.want("b", "d2")
}

// A missing call of Yielded prevents the node itself from campaigning again, but not the others.
func TestYieldedMissing(t *testing.T) {
	n := newNet(t, three()...)
	n.run(time.Second)
	n.slow = true
	n.do(n.core("d1"), n.core("d1").StepDown(n.now, "g", "d2"))
	n.run(n.now + 250*ms)
	n.want("g", "")
	n.run(n.now + 300*ms)
	n.want("g", "d2")
	if s := n.core("d1").Status(n.now, "g"); s.Role != Yielding || s.Margin != 0 {
		t.Errorf("%+v", s)
	}
	n.do(n.core("d1"), n.core("d1").Yielded(n.now, "g"))
	n.run(n.now + time.Second)
	n.want("g", "d2")
	if s := n.core("d1").Status(n.now, "g"); s.Role != Standby || s.Holder != "d2" || s.Waiting != "d2 is active" {
		t.Errorf("%+v", s)
	}
}

func priorities() []Config {
	c := []string{"d1", "d2"}
	return []Config{{Self: "d1", Candidate: true, Candidates: c, Priority: 200, Mode: PriorityMode}, {Self: "d2", Candidate: true, Candidates: c, Mode: PriorityMode}}
}

func TestPriorityMode(t *testing.T) {
	n := newNet(t, priorities()...)
	n.run(600 * ms)
	n.want("g", "d1")
	n.run(10 * time.Second)
	n.want("g", "d1")
	if s := n.core("d2").Status(n.now, "g"); s.Holder != "d1" || s.Waiting != "d1 is active" {
		t.Errorf("%+v", s)
	}
	n.down["d1"] = true
	n.run(n.now + 600*ms)
	n.want("g", "d2")
	n.down["d1"] = false // as if only the network had been cut: both are active, the better one stays
	n.run(n.now + 200*ms)
	n.want("g", "d1")
	n.do(n.core("d1"), n.core("d1").StepDown(n.now, "g", "d2"))
	n.run(n.now + 2*ms)
	n.want("g", "d2")
	n.run(n.now + 10*time.Second)
	n.want("g", "d2") // preemption is off
	n.do(n.core("d1"), n.core("d1").Promote(n.now, "g", false))
	n.run(n.now + 4*ms)
	n.want("g", "d1")
	n.do(n.core("d1"), n.core("d1").SetEligible(n.now, "g", false, "maintenance"))
	n.run(n.now + 100*ms)
	n.want("g", "d2")
	var epoch uint64
	for _, c := range n.cores {
		epoch = max(epoch, c.Status(n.now, "g").Epoch)
	}
	if epoch < 5 {
		t.Errorf("epoch %d after five activations", epoch)
	}
}

// A node that is promoted before it has heard of the active one asks for a handover, and never becomes a second owner.
func TestPriorityModePromotionWaitsForAdvert(t *testing.T) {
	for _, tc := range []struct {
		name   string
		before func(n *net)
	}{
		{"just started", func(n *net) {
			cfg := n.core("d2").cfg
			cfg.Incarnation++
			c, err := New(cfg, n.now)
			if err != nil {
				t.Fatal(err)
			}
			*n.core("d2") = *c
			n.do(n.core("d2"), n.core("d2").SetEligible(n.now, "g", true, ""))
		}},
		{"has just stepped down", func(n *net) {
			n.do(n.core("d2"), n.core("d2").Promote(n.now, "g", false))
			n.run(n.now + time.Second)
			n.do(n.core("d2"), n.core("d2").StepDown(n.now, "g", "d1"))
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			n := newNet(t, priorities()...)
			n.run(time.Second)
			tc.before(n)
			n.do(n.core("d2"), n.core("d2").Promote(n.now, "g", false))
			n.run(n.now + 200*ms)
			n.want("g", "d2")
			if slices.ContainsFunc(n.event, func(e Event) bool { return e.Kind == Contested }) {
				t.Errorf("both were active: %+v", n.event)
			}
			// The request has ended.
			n.do(n.core("d2"), n.core("d2").StepDown(n.now, "g", "d1"))
			n.run(n.now + time.Second)
			n.want("g", "d1")
		})
	}
}

// A standby that was not scheduled for a while processes the waiting adverts before it takes over.
func TestPriorityModeReadsWaitingAdverts(t *testing.T) {
	cfgs := priorities()
	for i := range cfgs {
		cfgs[i].Lease, cfgs[i].Incarnation, cfgs[i].Groups = 400*ms, uint64(i+1), []string{"g"}
	}
	d1, err1 := New(cfgs[0], 0)
	d2, err2 := New(cfgs[1], 0)
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	d1.SetEligible(0, "g", true, "")
	d2.SetEligible(0, "g", true, "")
	var late []Envelope // messages to d2 while it is not scheduled
	for now := time.Duration(0); now < 10*time.Second; now += ms {
		runs := now < 2*time.Second || now/(700*ms)%2 == 0 // it repeatedly stops for 700 ms
		if now >= d1.Next() {
			late = append(late, d1.Tick(now).Send...)
		}
		if !runs {
			continue
		}
		var roles []RoleChange
		if now >= d2.Next() { // the timer comes first
			roles = d2.Tick(now).Roles
		}
		for _, m := range late {
			roles = append(roles, d2.Receive(now, "d1", m.Message).Roles...)
		}
		late = nil
		if len(roles) > 0 {
			t.Fatalf("%v: %+v", now, roles)
		}
	}
}

// After a stall, neither the timer nor a promotion makes a node take over before it has read the waiting adverts, also the first ones.
func TestPriorityModePromotionAfterStall(t *testing.T) {
	cfg := priorities()[1]
	cfg.Lease, cfg.Incarnation, cfg.Groups = 400*ms, 1, []string{"g"}
	c, err := New(cfg, 0)
	if err != nil {
		t.Fatal(err)
	}
	c.SetEligible(0, "g", true, "")
	const resumed = time.Minute
	if roles := slices.Concat(c.Tick(resumed).Roles, c.Promote(resumed+ms, "g", false).Roles); len(roles) > 0 {
		t.Errorf("right after the stall: %+v", roles)
	}
	for c.Status(c.now, "g").Role != Active {
		if c.Tick(c.Next()); c.now > resumed+cfg.Lease {
			t.Fatal("it does not take over, although no advert has arrived")
		}
	}
}

// Whatever was partitioned and restarted: shortly after the faults end, one node is active, and during a partition one is active on each side.
func TestPriorityModeHeals(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		cfgs := priorities()
		cfgs[0].Priority = uint8(100 + 50*r.IntN(2))
		for i := range cfgs {
			cfgs[i].Seed = seed
			cfgs[i].PreemptDelay = time.Duration(r.IntN(3)-1) * time.Second
		}
		n := newNet(t, cfgs...)
		n.run(time.Second)
		n.do(n.core("d2"), n.core("d2").Promote(n.now, "g", false)) // priorities only decide once d1 has received a message
		n.run(2 * time.Second)
		for range 30 {
			n.cut = r.IntN(2) == 0
			name := []string{"d1", "d2"}[r.IntN(2)]
			switch c := n.core(name); r.IntN(4) {
			case 0:
				n.down[name] = !n.down[name]
			case 1:
				n.do(c, c.StepDown(n.now, "g", []string{"", "d1", "d2"}[r.IntN(3)]))
			case 2:
				n.do(c, c.Promote(n.now, "g", false))
			}
			n.run(n.now + time.Duration(r.Int64N(int64(time.Second))))
		}
		n.cut, n.down = true, map[string]bool{}
		n.run(n.now + 2*time.Second + shortFault)
		n.want("g", "d1 d2")
		n.cut, n.event = false, nil
		n.run(n.now + 200*ms)
		n.want("g", "d1") // higher, or equal and first by name
		if !slices.ContainsFunc(n.event, func(e Event) bool { return e == Event{Kind: Contested, Peer: "d2", Group: "g"} }) {
			t.Fatalf("seed %d: d1 does not report that d2 was active too: %+v", seed, n.event)
		}
	}
}

func TestPriorityModePreempts(t *testing.T) {
	cfgs := priorities()
	cfgs[0].PreemptDelay = time.Second
	n := newNet(t, cfgs...)
	n.run(time.Second)
	n.do(n.core("d1"), n.core("d1").SetEligible(n.now, "g", false, "test"))
	n.run(n.now + 3*time.Second)
	n.want("g", "d2")
	n.do(n.core("d1"), n.core("d1").SetEligible(n.now, "g", true, ""))
	n.run(n.now + 900*ms)
	n.want("g", "d2")
	n.event = nil
	n.run(n.now + 1200*ms)
	n.want("g", "d1")
	if want := []Event{{Kind: HandOverAsked, Peer: "d1", Group: "g"}}; !slices.Equal(n.event, want) {
		t.Errorf("events %+v, want only a handover", n.event)
	}
}

func TestSenderHistoryRejectsReplays(t *testing.T) {
	var r senderHistory
	for i, step := range []struct {
		inc, seq uint64
		want     bool
	}{{1, 1, true}, {1, 1, false}, {1, 3, true}, {1, 2, false}, {2, 1, true}, {1, 4, false}, {3, 1, true}, {2, 9, false}, {3, 2, true}} {
		if got := r.fresh(step.inc, step.seq); got != step.want {
			t.Errorf("step %d: %v", i, got)
		}
	}
}

func TestTooManyPeers(t *testing.T) {
	c, err := New(Config{Self: "w", Voters: []string{"w"}, Groups: []string{"g"}, Lease: time.Second, Incarnation: 1}, 0)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 70 {
		m := Message{Class: Ask, Hash: c.hash, Inc: 2, Seq: 1, Entries: []Entry{{Kind: Probe}}}
		from := fmt.Sprintf("d%d", i)
		out := c.Receive(0, from, m)
		if fits := i < MaxCandidates; (len(out.Send) == 1) != fits || (len(out.Events) == 1) == fits {
			t.Errorf("%s: %+v", from, out)
		}
		if out = c.Receive(0, from, m); len(out.Events) != 0 {
			t.Errorf("%s is reported again", from)
		}
	}
	if len(c.peers) != MaxCandidates {
		t.Errorf("%d peers", len(c.peers))
	}
}

// An unconfigured group is a programming error.
func TestUnknownGroupPanics(t *testing.T) {
	n := newNet(t, three()...)
	defer func() {
		if r := recover(); r == nil || !strings.Contains(fmt.Sprint(r), `election: unknown group "h"`) {
			t.Errorf("%v", r)
		}
	}()
	n.core("d1").Status(0, "h")
}
