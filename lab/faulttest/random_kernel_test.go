//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	mode        = flag.String("mode", leaseMode, "the mode of the election: lease or priority")
	firstSeed   = flag.Uint64("seed", 1, "the first seed")
	seeds       = flag.Uint64("seeds", 1, "the number of seeds")
	rounds      = flag.Int("rounds", 3, "rounds of faults for each seed")
	only        = flag.String("only", "", "names of the only faults to inject, separated by commas")
	without     = flag.String("without", "", "names of faults to omit, separated by commas")
	programs    = flag.String("programs", "../../build", "the directory with the programs under test")
	former      = flag.String("upgrade-from", "", "a directory with older programs: start with those, and upgrade before the first round")
	patience    = flag.Duration("patience", 90*time.Second, "the limit of every wait; the kernel counts a failed handshake for 60 s")
	persistence = flag.Bool("persistence", false, "begin with two rounds in which drains move persistent clients")
	crowdRate   = flag.Float64("crowd", 0, "clients per second that come and go, with persistence, UDP, NAT and IPv6")
	tableSize   = flag.Int("entries", 0, "the number of other established connections in the table of each director")
	shortcut    = flag.Bool("shortcut", false, "turn the shortcut on, with -upgrade-from as each director is upgraded")
	printAll    = flag.Bool("timeline", false, "print the timeline as it grows, instead of the last two rounds after a failure")
)

func TestRandomFaults(t *testing.T) {
	if layouts[*mode] == nil {
		t.Fatalf("-mode must be %s or %s, not %q", leaseMode, priorityMode, *mode)
	}
	for _, name := range slices.Concat(splitNames(*only), splitNames(*without)) {
		faultNamed(t, name)
	}
	*patience += time.Duration(*tableSize) * 500 * time.Microsecond // each listing also passes the entries of the other directors
	if listsSlowly() {
		*patience *= 4 // 95,000 entries take a minute, and a comparison needs several listings
	}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runSeed(t, seed) })
	}
}

// TestSingleFaults injects the faults that have once broken connections or lost changes, one in each round.
func TestSingleFaults(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	c := newCluster(t, shapeOf(priorityMode, 9))
	for _, name := range []string{"cut-servers", "promote-unsynced", "lose-directors", "isolate-standby"} {
		if !slices.Contains(splitNames(*without), name) {
			c.runRound([]fault{faultNamed(t, name)}, rng)
		}
	}
	c.finish()
}

// Clients still send to the host of the last holder. It is also a real server, and must not reset the connections of the others.
func TestHolderReturnsWithoutSpecification(t *testing.T) {
	c := newCluster(t, shapeOf(leaseMode, 12))
	c.runRound([]fault{{"return-empty", (*cluster).returnEmpty}}, rand.New(rand.NewPCG(1, 0)))
	c.finish()
}

// The same holds while its director gets no CPU time.
func TestLastHolderStalls(t *testing.T) {
	c := newCluster(t, shapeOf(leaseMode, 12))
	c.runRound([]fault{{"release-and-stall", (*cluster).releaseAndStall}}, rand.New(rand.NewPCG(1, 0)))
	c.finish()
}

func splitNames(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

func faultNamed(t *testing.T, name string) fault {
	var known []string
	for _, f := range slices.Concat(openings, faults, persistenceFaults, []fault{upgrade}) {
		if f.name == name {
			return f
		}
		known = append(known, f.name)
	}
	t.Fatalf("unknown fault %q; the faults are %s", name, strings.Join(slices.Compact(known), ", "))
	return fault{}
}

// deck deals faults in random order, each of them once before any is repeated.
type deck struct{ all, left []fault }

// newDeck returns a deck with the faults that -only selects.
func newDeck(all []fault) *deck {
	return &deck{all: slices.DeleteFunc(slices.Clone(all), func(f fault) bool {
		return *only != "" && !slices.Contains(splitNames(*only), f.name)
	})}
}

func (d *deck) deal(n int, rng *rand.Rand) (out []fault) {
	for len(out) < n && len(d.all) > 0 {
		if len(d.left) == 0 {
			d.left = shuffled(rng, d.all)
		}
		out, d.left = append(out, d.left[0]), d.left[1:]
	}
	return out
}

func runSeed(t *testing.T, seed uint64) {
	rng, s := rand.New(rand.NewPCG(seed, 0)), shapeOf(*mode, seed)
	if *former != "" {
		var err error
		s.former, err = filepath.Abs(*former)
		if err != nil {
			t.Fatal(err)
		}
	}
	s.persistent, s.living = *persistence, *crowdRate > 0
	if *tableSize > 0 {
		s.fillers = []filler{{port: firstFillerPort, count: *tableSize, server: netip.MustParseAddr("10.0.1.3")}}
	}
	c := newCluster(t, s)
	if s.former != "" && !slices.Contains(splitNames(*without), upgrade.name) {
		c.runRound([]fault{upgrade}, rng)
	}
	if s.living {
		c.checkLivingHandover(c.startCrowd(seed, *crowdRate, targets...), rand.New(rand.NewPCG(seed, 3)))
	}
	if s.persistent {
		for i, f := range persistenceFaults {
			c.runRound([]fault{f}, rand.New(rand.NewPCG(seed, uint64(1+i)))) // the other rounds do not depend on the flag
		}
	}
	first, others := newDeck(openings), newDeck(faults)
	for range *rounds {
		c.runRound(append(first.deal(1, rng), others.deal(pick(rng, []int{0, 1, 2, 2, 3, 3}), rng)...), rng)
		if s.living {
			c.checkRest()
		}
	}
	if s.living {
		c.checkLivingDrains(targets[:1])
	}
	c.finish()
}

// finish verifies and closes the remaining connections, and logs what the test has covered.
func (c *cluster) finish() {
	c.closeAndCount()
	c.checkPacketSockets()
	changes := map[outcome]int{}
	for _, o := range c.clients.operations() {
		if o.key != "" {
			changes[o.outcome]++
		}
	}
	c.t.Logf("%d operations; changes: %v; %d of the source; %d ARP requests", len(c.clients.operations()), changes,
		c.clients.source.acknowledged, c.watches[vip].state().requests)
	c.t.Logf("connections: %v", c.traffic.results)
}

// runRound injects faults while clients are running, repairs them, waits until the cluster is healthy, and checks the invariants.
func (c *cluster) runRound(list []fault, rng *rand.Rand) {
	// Each step has its own generator, because the numbers that it draws depend on the state of the cluster.
	split := func() *rand.Rand { return rand.New(rand.NewPCG(rng.Uint64(), 0)) }
	c.log.beginRound()
	c.clients.round.Add(1)
	c.fillTables(c.directors())
	c.openConnections()
	stopClients, stopTraffic := c.clients.start(split()), c.traffic.start(split())
	var injected []string
	for _, f := range list {
		own, delay := split(), pick(rng, []time.Duration{0, 100, 400, 800, 1500})*time.Millisecond
		if slices.Contains(splitNames(*without), f.name) {
			continue
		}
		c.log.logf("fault", "%s begins", f.name)
		c.traffic.closeSome()
		text := f.name + ": " + f.inject(c, own)
		c.log.logf("fault", "%s", text)
		injected = append(injected, text)
		time.Sleep(delay)
	}
	time.Sleep(pick(rng, []time.Duration{300, 1000, 2000}) * time.Millisecond)
	c.t.Logf("%7.2f %s", c.log.now().Seconds(), strings.Join(injected, "; "))
	c.repair()
	if own := split(); c.leaving != nil {
		c.finishReplacement(own)
	}
	repaired := c.log.now()
	c.await("service", c.checkService)
	served := c.log.now()
	stopClients()
	stopTraffic()
	c.setMembers(c.members) // a fault may have restricted the targets
	c.converge()
	converged := c.log.now()
	c.checkChanges()
	c.checkDrain()
	c.checkPersistence()
	c.checkConnections(split())
	c.finishDrain()
	c.t.Logf("%7.2f repaired; served after %.1f s, converged after %.1f s, checked after %.1f s", repaired.Seconds(),
		(served - repaired).Seconds(), (converged - repaired).Seconds(), (c.log.now() - repaired).Seconds())
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// converge waits until the cluster accepts a change, and all directors have applied it.
func (c *cluster) converge() {
	cl := c.clients
	c.await("a change", func(ctx context.Context) error {
		if c.mode == priorityMode { // a change before the merge would be one on a side of the partition, and could excuse a loss
			if _, err := c.commonDocument(ctx); err != nil {
				return err
			}
		}
		o := &operation{key: "10.0.1.1", value: fmt.Sprint(cl.serial.Add(1) + 1)}
		cl.command(c.directors()[0], o, "", "server", "edit", "-w", o.value, "ledger", o.key)
		if o.outcome != inForce {
			return errors.New(o.text)
		}
		return nil
	})
	c.await("convergence", cl.checkConverged)
}
