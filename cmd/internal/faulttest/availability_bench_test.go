//go:build kernel && bench

package faulttest

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"
)

var (
	rows   = flag.String("rows", "", "a regular expression that selects events of TestAvailability, or random-pairs")
	pairs  = flag.Int("pairs", 20, "the number of random pairs of events")
	kernel = flag.String("kernel", "", "run only the events for the kernel of the host or of a lab, which must be the current one")
)

// The values of -kernel and -system.
const (
	hostKernel = "host"
	labKernel  = "lab"

	defaultDrover     = "default"
	tunedDrover       = "keep"
	defaultKeepalived = "keepalived"
	tunedKeepalived   = "tuned-keepalived"
)

const (
	clientsPerSecond = 20
	// maxRecovery limits the measurement after the end of the faults.
	maxRecovery = 25 * time.Second
)

// trial is the result of one event on a new site.
type trial struct {
	damage
	twoHolders   time.Duration
	moves, hooks int
}

// TestAvailability prints the rows of one system for availability.sh.
//
//test:bench-availability
func TestAvailability(t *testing.T) {
	selected, err := regexp.Compile(*rows)
	if err != nil || !slices.Contains([]string{defaultDrover, tunedDrover, defaultKeepalived, tunedKeepalived}, *system) {
		t.Fatalf("-system must be default, keep, keepalived or tuned-keepalived, and -rows a regular expression (%v)", err)
	}
	runs := func(e event) bool { return selected.MatchString(e.name) && (*kernel == "" || *kernel == e.kernel()) }
	for i, e := range availabilityEvents {
		if runs(e) {
			measureRow(t, e, uint64(i), slices.Repeat([]event{e}, *rounds))
		}
	}
	if row := (event{name: "random-pairs", site: dedicated, needsMajority: true}); runs(row) {
		measureRow(t, row, uint64(len(availabilityEvents)), randomPairs(rand.New(rand.NewPCG(*firstSeed, 0))))
	}
}

func randomPairs(rng *rand.Rand) (out []event) {
	all := slices.DeleteFunc(slices.Clone(availabilityEvents), func(e event) bool { return !e.overlaps })
	for len(out) < *pairs {
		two, offset := shuffled(rng, all), time.Duration(rng.IntN(2000))*time.Millisecond
		if !two[0].brief {
			out = append(out, event{name: two[0].name + "+" + two[1].name, site: dedicated, inject: func(s *site) {
				two[0].inject(s)
				time.Sleep(offset)
				two[1].inject(s)
			}})
		}
	}
	return out
}

// measureRow prints the medians of some events, and how to judge them.
func measureRow(t *testing.T, row event, number uint64, events []event) {
	rng := rand.New(rand.NewPCG(*firstSeed, 1+number))
	var columns [5][]float64
	for _, e := range events {
		t.Run(e.name, func(t *testing.T) {
			r := runTrial(t, e, rng.Uint64())
			fmt.Printf("trial %s: outage %.1f s, %d of %d clients failed, %d moves, %d hooks, %d broken, two holders for %.1f s\n", e.name,
				r.outage.Seconds(), r.failed, r.clients, r.moves, r.hooks, r.broken, r.twoHolders.Seconds())
			for i, value := range []float64{r.outage.Seconds(), float64(r.moves), float64(r.hooks), float64(r.broken), r.twoHolders.Seconds()} {
				columns[i] = append(columns[i], value)
			}
		})
	}
	if row.needsMajority && *system == defaultDrover {
		row.allowed = byDesign
	}
	if len(columns[0]) > 0 {
		fmt.Printf("row|%s|%d|%s|%s|%.1f|%.0f|%.0f|%.0f|%.1f|%g|%t\n", *system, number, row.name, row.site, median(columns[0]),
			median(columns[1]), median(columns[2]), median(columns[3]), median(columns[4]), cmp.Or(row.allowed, time.Second).Seconds(), row.routine)
	}
}

func median(list []float64) float64 {
	slices.Sort(list)
	return (list[len(list)/2] + list[(len(list)-1)/2]) / 2
}

func runTrial(t *testing.T, e event, seed uint64) (r trial) {
	s := newSite(t, e.site, e.prepare)
	clients := s.startCrowd(seed, clientsPerSecond)
	time.Sleep(3*time.Second + time.Duration(seed%1000)*time.Millisecond) // any phase of adverts and checks
	s.await("the clients", clients.checkServed)
	s.await("all real servers", s.checkServers)
	began, moves, hooks := s.log.now(), s.watches[vip].state().moves, s.hookRuns()
	s.log.logf("fault", "%s begins; %s is active", e.name, s.active)
	if e.inject(s); !e.brief {
		time.Sleep(faultLength)
	}
	s.log.logf("fault", "%s ends", e.name)
	s.undo()
	s.startDaemons(s.members...)
	time.Sleep(2 * time.Second)
	if err := s.poll(maxRecovery, clients.checkServed); err != nil && s.keepalived == "" {
		t.Errorf("the site has not recovered: %v", err)
	}
	clients.stop()
	r.damage, r.moves, r.hooks = clients.damageSince(began), s.watches[vip].state().moves-moves, s.hookRuns()-hooks
	for _, split := range s.watches[vip].state().splits {
		r.twoHolders += max(0, split.end-max(split.begin, began))
	}
	return r
}
