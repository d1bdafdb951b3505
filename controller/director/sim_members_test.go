package director

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/gossip"
)

var simReplacements = flag.Int("replacements", 50, "number of members that TestMemberReplacements replaces")

// churn replaces the members of a pool at random.
type churn struct {
	*simPool
	rand         *rand.Rand
	backup       string
	backupDrains map[string]bool
	retired      []string // names that may be used again
}

//test:soak-cluster -replacements 5000
func TestMemberReplacements(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(600)) // the heap is small, so collections would take a fifth of the time
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))   // each simulated instant has little work, and waking threads costs more
	simulate(t, func(w *world) {
		c := &churn{simPool: newSimPool(w, "forget_after: 1m,"), rand: rand.New(rand.NewPCG(uint64(*simFirst), 0)), backup: poolSite}
		for i := range 4 {
			c.join(c.freeHost(), fmt.Sprint("first", i))
		}
		c.settle()
		series, records := c.sizes()
		for i := range *simReplacements {
			w.mu.Lock()
			w.timeline = w.timeline[max(0, len(w.timeline)-100):]
			w.mu.Unlock()
			c.remove(c.anyMember())
			c.add(i)
			c.settle()
			if c.rand.IntN(4) == 0 {
				pick(c.rand, c.clone, c.restartDirectors, c.restoreBackup, c.toggleDrain)()
				c.settle()
			}
			if i%1000 == 999 || i == *simReplacements-1 {
				c.expectNoLeftovers()
				c.expectNoGrowth(series, records)
				t.Logf("%d replacements in %s", i+1, time.Since(w.start))
			}
		}
	})
}

// sizes returns the number of metric series of the active director, and of its gossip records including tombstones.
func (c *churn) sizes() (series, records int) {
	families, err := c.host(c.leader()).registry.Gather()
	c.must(err)
	for _, f := range families {
		series += len(f.GetMetric())
		if f.GetName() == "drover_cluster_records" {
			records = int(f.GetMetric()[0].GetGauge().GetValue())
		}
	}
	return series, records
}

// expectNoGrowth compares the sizes with those at the start, once the tombstones have expired.
func (c *churn) expectNoGrowth(series, records int) {
	const slack = 20 // some counters and records only exist after their first event
	for minutes := 0; ; minutes++ {
		s, r := c.sizes()
		text := fmt.Sprintf("%d series and %d records, and %d and %d at the start", s, r, series, records)
		if s <= series+slack && r <= records+slack && r > 0 {
			c.t.Log(text)
			return
		}
		if minutes == 15 {
			c.t.Fatal(text)
		}
		time.Sleep(time.Minute)
	}
}

func (c *churn) anyMember() *machine {
	return c.live[pick(c.rand, slices.Sorted(maps.Keys(c.live))...)]
}

func (c *churn) freeHost() string {
	for {
		if host := fmt.Sprint("m", 1+c.rand.IntN(9)); c.host(host).stop == nil {
			return host
		}
	}
}

func (c *churn) add(i int) {
	name := fmt.Sprint("web", i)
	if former := pick(c.rand, c.retired[max(0, len(c.retired)-5):]...); c.rand.IntN(3) == 0 && c.live[former] == nil {
		name = former
	}
	c.join(c.freeHost(), name)
}

func (c *churn) remove(m *machine) {
	how := c.rand.IntN(4)
	if how == 0 { // the recipe in the manual
		c.setDrained(m.name, true)
		c.settle()
	}
	if how%2 == 0 {
		c.leave(m)
	} else {
		c.vanish(m)
	}
	if how < 2 || c.drained[m.name] {
		c.forget(m.name)
	}
	c.retired = append(c.retired, m.name)
}

func (c *churn) clone() {
	clone := c.startMachine("m20", c.anyMember().name) // at the address of a vanished member, it would pass the checks for that one
	c.staysExact(5 * time.Second)
	pick(c.rand, c.leave, c.vanish)(clone)
	c.staysExact(time.Second)
}

func (c *churn) restartDirectors() {
	names := pick(c.rand, []string{"d1"}, []string{"d2"}, []string{"d1", "d2"})
	for _, name := range names {
		pick(c.rand, c.shutDown, c.kill, c.powerOff)(name)
	}
	c.boot(names...)
	time.Sleep(8 * time.Second) // for the leases of the former processes
}

// toggleDrain keeps at most one member drained: panic mode would keep the last server of a pool when it vanishes.
func (c *churn) toggleDrain() {
	for name := range c.drained {
		c.setDrained(name, false)
		return
	}
	c.setDrained(c.anyMember().name, true)
}

// restoreBackup takes a backup, and restores the previous one with its drains.
func (c *churn) restoreBackup() {
	c.logf("restore a backup")
	text := c.backup
	c.backup, c.backupDrains, c.drained = c.content(c.leader()), c.drained, maps.Collect(maps.All(c.backupDrains))
	c.replaceSpec(text)
}

// expectNoLeftovers waits until the undeleted members are forgotten. The metrics list the members and the real servers.
func (c *churn) expectNoLeftovers() {
	for name := range c.drained {
		c.setDrained(name, false)
	}
	time.Sleep(6 * time.Minute)
	for _, name := range []string{"d1", "d2", "w1"} {
		n := c.host(name).node
		if members, records := n.Members(), gossip.AgentRecord.Raw(n); len(members) != 3+len(c.live) || len(records) != len(c.live) {
			c.t.Fatalf("%s has %d records of agents, and the members %+v", name, len(records), members)
		}
		if d := c.director(name); d != nil && (c.content(name) != poolSite || len(d.spec().Services[0].RealServers) != len(c.live)) {
			c.t.Fatalf("%s has the real servers %v, and the specification\n%s", name, d.spec().Services[0].RealServers, c.content(name))
		}
	}
}

func TestMembersAreRemembered(t *testing.T) {
	simulate(t, func(w *world) {
		p := newSimPool(w, "")
		p.join("m1", "web1")
		gone, replaced := p.join("m2", "web2"), p.join("m3", "web3")
		p.settle()
		time.Sleep(2 * time.Second) // for the file
		for _, host := range w.names() {
			w.powerOff(host) // of the members, only the agents end
		}
		p.vanish(gone)
		w.boot("d1", "d2", "w1")
		w.until(time.Minute, "the members that pass their checks serve", p.exact)
		p.staysExact(time.Minute)
		_, _, err := w.director(p.leader()).Reaper.Forget(edit.ServerRef{Name: "web1"}, false)
		w.expect(err, "passes its checks")
		p.forget("web2")
		p.vanish(replaced)
		p.join("m3", "web9")
		w.until(time.Minute, "only web1 is remembered", func() bool {
			return len(w.director("d1").Members.Remembered()) == 1 && len(w.director("d2").Members.Remembered()) == 1 && p.exact()
		})
	})
}

func TestRememberedMemberWithoutChecksExpires(t *testing.T) {
	simulate(t, func(w *world) {
		p := newSimPool(w, "forget_after: 20s,")
		p.replaceSpec(strings.Replace(poolSite, ", checks: tcp", "", 1))
		p.join("m1", "web1")
		p.settle()
		time.Sleep(2 * time.Second) // for the file
		for _, host := range w.names() {
			w.powerOff(host)
		}
		w.boot("d1", "d2", "w1")
		if !p.knows("d1", "web1") {
			t.Fatal("web1 is not remembered")
		}
		w.until(time.Minute, "web1 is forgotten", func() bool { return !p.knows("d1", "web1") && !p.knows("d2", "web1") })
	})
}

func TestMemberIsDeletedWhileDirectorIsDown(t *testing.T) {
	simulate(t, func(w *world) {
		p := newSimPool(w, "")
		p.join("m1", "web1")
		gone := p.join("m2", "web2")
		p.settle()
		w.shutDown("d2")
		p.leave(gone)
		p.forget("web2")
		time.Sleep(12 * time.Minute) // for the tombstones
		w.boot("d2")
		w.until(time.Minute, "web2 stays gone", func() bool { return !p.knows("d1", "web2") && !p.knows("d2", "web2") })
	})
}

func TestForgottenMemberReturns(t *testing.T) {
	simulate(t, func(w *world) {
		p := newSimPool(w, "forget_after: 20s,")
		p.join("m1", "web1")
		m := p.join("m2", "web2")
		for range 2 {
			p.settle()
			w.partition("m2", "d1", "d2", "w1", "m1")
			p.staysExact(time.Minute)
			p.serving.Delete(m.agent.Address)
			w.until(time.Minute, "web2 is forgotten", func() bool { return !p.knows("d1", "web2") && !p.knows("d2", "web2") })
			p.serving.Store(m.agent.Address, true)
			w.heal()
		}
		p.settle()
	})
}

func TestNoMemberIsForgottenWithoutMajority(t *testing.T) {
	simulate(t, func(w *world) {
		p := newSimPool(w, "forget_after: 20s, without_majority: keep,")
		p.join("m1", "web1")
		gone := p.join("m2", "web2")
		p.settle()
		w.must(w.promote("d1", ""))
		w.powerOff("d2")
		w.powerOff("w1")
		p.vanish(gone)
		time.Sleep(time.Minute)
		if !p.knows("d1", "web2") {
			t.Fatal("web2 is forgotten")
		}
		w.boot("w1")
		w.until(time.Minute, "web2 is forgotten", func() bool { return !p.knows("d1", "web2") })
	})
}

func TestDeletedMemberStaysVoter(t *testing.T) {
	simulate(t, func(w *world) {
		p := newSimPool(w, "")
		w.must(gossip.AgentRecord.Publish(w.host("w1").node, gossip.Agent{Pool: "web", Address: simAddress("w1").Addr()}))
		d := w.director("d2")
		w.until(time.Minute, "w1 joins the pool", func() bool { return len(d.Members.all()) == 1 })
		w.powerOff("w1")
		p.forget("w1")
		w.until(time.Minute, "w1 leaves the pool", func() bool { return len(d.Members.all()) == 0 })
		if _, known := d.Node.Member("w1"); !known || !slices.Contains(d.Membership.Voters(), "w1") {
			t.Errorf("w1 is a node: %t; the voters are %v", known, d.Membership.Voters())
		}
	})
}
