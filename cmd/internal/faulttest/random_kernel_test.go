//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 1, "the number of seeds")
	rounds    = flag.Int("rounds", 3, "rounds of faults for each seed")
	without   = flag.String("without", "", "names of faults to omit, separated by commas")
	programs  = flag.String("programs", "../../../build", "the directory with the programs under test")
	printAll  = flag.Bool("timeline", false, "print the whole timeline, instead of the last two rounds after a failure")
)

func TestRandomFaults(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runSeed(t, seed) })
	}
}

// deck deals faults in random order, each of them once before any is repeated.
type deck struct{ all, left []fault }

func (d *deck) deal(rng *rand.Rand) fault {
	if len(d.left) == 0 {
		d.left = shuffled(rng, d.all)
	}
	f := d.left[0]
	d.left = d.left[1:]
	return f
}

func runSeed(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	c := newCluster(t, seed)
	cl := &clients{c: c, source: sourceWriter{c: c}}
	previousRound, thisRound := 0, 0
	t.Cleanup(func() {
		cl.running.Wait()
		c.commands.Wait()
		if *printAll {
			previousRound = 0
		}
		if *printAll || t.Failed() {
			fmt.Println(strings.Join(c.log.since(previousRound), "\n"))
		}
	})
	c.watchARP(vip, c.observe)
	c.watchARP(sourceVIP, func([]*host, bool) {})
	c.await("the first specification", func(context.Context) error {
		if status, text := c.members[0].drover(initialSpec, "apply", "-f", "-"); status != 0 {
			return errors.New(text)
		}
		return nil
	})
	c.await("the first source", func(context.Context) error { return cl.source.write(c.members[0]) })
	c.await("service", c.checkService)
	c.await("convergence", cl.checkConverged)

	first, others := deck{all: openings}, deck{all: faults}
	for round := 1; round <= *rounds && !t.Failed(); round++ {
		previousRound, thisRound = thisRound, c.log.mark()
		list := []fault{first.deal(rng)}
		for range 1 + rng.IntN(3) {
			list = append(list, others.deal(rng))
		}
		runRound(cl, list, rng)
		c.must(checkHistory(parseState(initialSpec), cl.operations()))
	}

	changes := map[outcome]int{}
	for _, o := range cl.operations() {
		if o.key != "" {
			changes[o.outcome]++
		}
	}
	t.Logf("%d operations; changes: %v; %d of the source; %d ARP requests", len(cl.operations()), changes, cl.source.acknowledged,
		c.requests.Load())
}

// runRound injects faults while clients are running, repairs them, and waits until the cluster is healthy.
func runRound(cl *clients, list []fault, rng *rand.Rand) {
	c := cl.c
	// Each fault has its own generator, because the numbers that it draws depend on the state of the cluster.
	split := func() *rand.Rand { return rand.New(rand.NewPCG(rng.Uint64(), 0)) }
	stopClients := cl.start(split())
	var injected []string
	for _, f := range list {
		own, delay := split(), pick(rng, []time.Duration{0, 100, 400, 800, 1500})*time.Millisecond
		if slices.Contains(strings.Split(*without, ","), f.name) {
			continue
		}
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
	c.await("a change", func(context.Context) error {
		o := &operation{key: "10.0.1.1", value: fmt.Sprint(cl.serial.Add(1) + 1)}
		cl.command(c.directors()[0], o, "", "server", "edit", "-w", o.value, "ledger", o.key)
		if o.outcome != inForce {
			return errors.New(o.text)
		}
		return nil
	})
	c.await("convergence", cl.checkConverged)
	c.t.Logf("%7.2f repaired; served after %.1f s, converged after %.1f s", repaired.Seconds(), (served - repaired).Seconds(),
		(c.log.now() - repaired).Seconds())
}
