//test:soak-election -sim.steps 10000000
//test:pure

package election

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// net connects cores with a constant message delay and a common clock.
type net struct {
	planned bool // of the last activation
	t       *testing.T
	now     time.Duration
	delay   time.Duration
	cores   []*Core
	down    map[string]bool
	mail    []letter
	log     []string
	event   []Event
	leases  []string // reported lease changes
	slow    bool     // Yielded is not called
	sent    int
	called  map[string]int // by node: messages and ticks
	cut     bool           // all messages are lost
	disks   map[string]Record
	full    map[string]bool // nodes whose disk is full

	lag map[string]func() time.Duration // further delay of the messages to a node
}

type letter struct {
	at       time.Duration
	from, to string
	m        Message
}

const ms = time.Millisecond

func newNet(t *testing.T, cfgs ...Config) *net {
	n := &net{t: t, delay: ms, down: map[string]bool{}, called: map[string]int{}, disks: map[string]Record{}, full: map[string]bool{}}
	for i, cfg := range cfgs {
		if cfg.Lease == 0 {
			cfg.Lease = 400 * ms
		}
		if cfg.Groups == nil {
			cfg.Groups = []string{"g"}
		}
		cfg.Incarnation, cfg.Seed = uint64(i+1), cfg.Seed+uint64(i)
		if cfg.PreemptDelay == 0 {
			cfg.PreemptDelay = -1
		}
		c, err := New(cfg, 0)
		if err != nil {
			t.Fatal(err)
		}
		n.cores = append(n.cores, c)
	}
	for _, c := range n.cores {
		for _, g := range c.groups {
			n.do(c, c.SetEligible(0, g, true, ""))
		}
	}
	return n
}

// add starts one more node.
func (n *net) add(cfg Config) {
	c, err := New(cfg, n.now)
	if err != nil {
		n.t.Fatal(err)
	}
	n.cores = append(n.cores, c)
	for _, g := range c.groups {
		n.do(c, c.SetEligible(n.now, g, true, ""))
	}
}

func (n *net) core(name string) *Core {
	return n.cores[slices.IndexFunc(n.cores, func(c *Core) bool { return c.cfg.Self == name })]
}

func (n *net) do(c *Core, out Output) {
	for _, r := range out.Roles {
		if r.Role == Active {
			n.planned = r.Planned
		}
		n.log = append(n.log, fmt.Sprintf("%v %s %s %s", n.now, c.cfg.Self, r.Role, r.Why))
		if r.Role == Yielding && !n.slow {
			defer func() { n.do(c, c.Yielded(n.now, r.Group)) }()
		}
	}
	for _, e := range out.Events {
		if e.Kind == LeaseChanged { // a node that was down for a while looks like one that was not scheduled
			n.leases = append(n.leases, fmt.Sprintf("%s %v %s", c.cfg.Self, e.Lease, e.Why))
		} else {
			n.event = append(n.event, e)
		}
	}
	for _, e := range out.Send {
		b, err := e.Message.MarshalBinary()
		if err != nil {
			n.t.Fatal(err)
		}
		n.sent++
		if n.cut {
			continue
		}
		var m Message
		if err := m.UnmarshalBinary(b); err != nil {
			n.t.Fatal(err)
		}
		at := n.now + n.delay
		if lag := n.lag[e.To]; lag != nil {
			at += lag()
		}
		n.mail = append(n.mail, letter{at, c.cfg.Self, e.To, m})
	}
	if out.Lists != nil {
		n.do(c, c.VotersSaved(n.now, out.Lists))
	}
	if r := out.Record; c.cfg.Durable && r != nil && !n.full[c.cfg.Self] {
		n.disks[c.cfg.Self] = *r
		n.do(c, c.Recorded(n.now, *r))
	}
}

// restart replaces the core of a node by a new one that loads the node's disk.
func (n *net) restart(name string) *Core {
	n.t.Helper()
	cfg := n.core(name).cfg
	cfg.Incarnation, cfg.Record = cfg.Incarnation+100, n.disks[name]
	c, err := New(cfg, n.now)
	if err != nil {
		n.t.Fatal(err)
	}
	n.cores[slices.Index(n.cores, n.core(name))] = c
	for _, g := range c.groups {
		n.do(c, c.SetEligible(n.now, g, true, ""))
	}
	return c
}

func (n *net) run(until time.Duration) {
	for steps := 0; ; steps++ {
		if steps > 1e6 {
			n.t.Fatalf("no progress at %v", n.now)
		}
		next := until + 1
		for _, c := range n.cores {
			if !n.down[c.cfg.Self] {
				next = min(next, max(c.Next(), n.now))
			}
		}
		for _, l := range n.mail {
			next = min(next, max(l.at, n.now))
		}
		if next > until {
			n.now = until
			return
		}
		n.now = next
		if i := slices.IndexFunc(n.mail, func(l letter) bool { return l.at <= next }); i >= 0 {
			l := n.mail[i]
			n.mail = slices.Delete(n.mail, i, i+1)
			if !n.down[l.to] && slices.ContainsFunc(n.cores, func(c *Core) bool { return c.cfg.Self == l.to }) {
				c := n.core(l.to)
				n.called[l.to]++
				n.do(c, c.Receive(n.now, l.from, l.m))
			}
			continue
		}
		for _, c := range n.cores {
			if !n.down[c.cfg.Self] && c.Next() <= n.now {
				n.called[c.cfg.Self]++
				n.do(c, c.Tick(n.now))
				if c.Next() <= n.now {
					n.t.Fatalf("%s: after Tick at %v the next is due at %v", c.cfg.Self, n.now, c.Next())
				}
			}
		}
	}
}

// active returns the names of the active nodes of a group.
func (n *net) active(group string) string {
	var names []string
	for _, c := range n.cores {
		if !n.down[c.cfg.Self] && c.Status(n.now, group).Role == Active {
			names = append(names, c.cfg.Self)
		}
	}
	return strings.Join(names, " ")
}

func (n *net) want(group, names string) {
	n.t.Helper()
	if got := n.active(group); got != names {
		n.t.Fatalf("active at %v: %q, want %q\n%s", n.now, got, names, strings.Join(n.log, "\n"))
	}
}

func three() []Config {
	v := []string{"d1", "d2", "w"}
	return []Config{{Self: "d1", Candidate: true, Voters: v, Candidates: v[:2], Priority: 200}, {Self: "d2", Candidate: true, Voters: v, Candidates: v[:2]}, {Self: "w", Voters: v, Candidates: v[:2]}}
}

func TestElects(t *testing.T) {
	n := newNet(t, three()...)
	n.run(390 * ms)
	n.want("g", "")
	n.run(500 * ms)
	n.want("g", "d1")
	n.run(10 * time.Second)
	n.want("g", "d1")
	if len(n.log) != 1 {
		t.Errorf("roles changed in quiet times:\n%s", strings.Join(n.log, "\n"))
	}
	n.down["d1"] = true
	n.run(n.now + 420*ms)
	n.want("g", "d2")
	start := n.now
	n.do(n.core("d2"), n.core("d2").StepDown(n.now, "g", "")) // without another candidate, it becomes active again
	n.run(start + 10*ms)
	n.want("g", "")
	n.run(start + 1000*ms)
	n.want("g", "d2")
}

// Every call wakes up the process, so there must be few of them. Per lease, the active node sends four renewals to each of two other
// voters, and a standby sends them two probes.
func TestFewCallsWhileIdle(t *testing.T) {
	const leases = 100
	n := newNet(t, three()...)
	n.run(2 * time.Second)
	n.want("g", "d1")
	clear(n.called)
	n.sent = 0
	n.run(n.now + leases*400*ms)
	for name, most := range map[string]int{"d1": 4 + 4*2 + 2, "d2": 4 + 2 + 2*2, "w": 4 + 2} {
		if got := float64(n.called[name]) / leases; got > float64(most)+0.1 {
			t.Errorf("%s is called %.2f times in a lease, want %d", name, got, most)
		}
	}
	t.Logf("in a lease: %d messages, calls %v", n.sent/leases, n.called)
}

func TestHandsOver(t *testing.T) {
	n := newNet(t, three()...)
	n.run(time.Second)
	n.want("g", "d1")
	if n.planned {
		t.Error("the group was not handed to the first node")
	}
	n.do(n.core("d1"), n.core("d1").StepDown(n.now, "g", "d2"))
	n.run(n.now + 5*ms)
	n.want("g", "d2")
	n.run(n.now + 5*time.Second)
	n.want("g", "d2")
	n.do(n.core("d1"), n.core("d1").Promote(n.now, "g", false))
	n.run(n.now + 6*ms)
	n.want("g", "d1")
	if !n.planned {
		t.Error("the new holder does not know about the handover")
	}
	n.run(n.now + 500*ms)
	n.do(n.core("d1"), n.core("d1").SetEligible(n.now, "g", false, "maintenance"))
	n.run(n.now + 20*ms)
	n.want("g", "d2")
	if got := n.core("d1").Status(n.now, "g").Waiting; got != "not eligible: maintenance" {
		t.Errorf("status is %q", got)
	}
}

// distribution returns the minimum, median, 95th percentile and maximum.
func distribution(ds []time.Duration) string {
	slices.Sort(ds)
	n := len(ds)
	return fmt.Sprintf("%d times: %v .. median %v .. p95 %v .. %v", n, ds[0], ds[n/2], ds[n*95/100], ds[n-1])
}

// until runs until a node is active and returns how long that took.
func (n *net) until(group string, limit time.Duration) time.Duration {
	n.t.Helper()
	start := n.now
	for n.active(group) == "" {
		if n.now-start > limit {
			n.t.Fatalf("no node is active %v after %v\n%s", n.now-start, start, strings.Join(n.log, "\n"))
		}
		n.run(n.now + ms/8)
	}
	return n.now - start
}

// Without other faults and with equal clocks, a director is active within one lease of a crash, plus the time of
// a campaign; in a planned handover, the group has no active node for the duration of one message.
func TestTakeoverDuration(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	const lease, delay = 400 * ms, ms / 2
	for _, five := range []bool{false, true} {
		var crash, planned []time.Duration
		for i := range 200 {
			cfgs := three()
			if five {
				v := []string{"d1", "d2", "d3", "w1", "w2"}
				cfgs = nil
				for _, name := range v {
					cfgs = append(cfgs, Config{Self: name, Candidate: name[0] == 'd', Voters: v, Candidates: v[:3]})
				}
			}
			for j := range cfgs {
				cfgs[j].Seed = uint64(i)
			}
			n := newNet(t, cfgs...)
			n.delay = delay
			n.run(2 * time.Second)
			first := n.active("g")
			n.run(n.now + time.Duration(i)*lease/200)
			n.down[first] = true
			crash = append(crash, n.until("g", 2*lease))
			n.run(n.now + time.Second)
			second := n.active("g")
			n.down[first] = false
			n.run(n.now + time.Second + time.Duration(i)*lease/200)
			n.want("g", second)
			n.do(n.core(second), n.core(second).StepDown(n.now, "g", first))
			for n.active("g") == second { // until the other node has requested the group
				n.run(n.now + delay/4)
			}
			planned = append(planned, n.until("g", lease))
			n.want("g", first)
		}
		t.Logf("five voters %v, lease %v, delay %v: crash %s", five, lease, delay, distribution(crash))
		t.Logf("planned %s", distribution(planned))
		if most := crash[len(crash)-1]; most > lease+lease/8 {
			t.Errorf("a crash took %v", most)
		}
		if most := planned[len(planned)-1]; most > 2*delay {
			t.Errorf("a handover took %v", most)
		}
	}
}
