//go:build kernel && bench

package faulttest

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/lab/faulttest/regression"
)

var (
	rows   = flag.String("rows", "", "a regular expression that selects events as NAME@SITE, or random-pairs")
	pairs  = flag.Int("pairs", 20, "the number of random pairs of events")
	length = flag.Duration("length", 0, "how long the faults of TestAvailability last; 0: the time in the table of events")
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

// TestAvailability prints the rows of one system for availability.sh.
//
//test:bench-availability
func TestAvailability(t *testing.T) {
	tuned := *system == tunedDrover || *system == tunedKeepalived
	if !tuned && *system != defaultDrover && *system != defaultKeepalived {
		t.Fatal("-system must be default, keep, keepalived or tuned-keepalived")
	}
	runs := func(e event) bool { return e.selected(t) && !e.withoutPeer && (!tuned || !isAnycast(e.site)) }
	for i, e := range siteEvents {
		if runs(e) {
			measureRow(t, e, uint64(i), slices.Repeat([]event{e}, *rounds))
		}
	}
	if row := (event{name: "random-pairs", site: dedicated, needsMajority: true}); runs(row) {
		measureRow(t, row, uint64(len(siteEvents)), randomPairs(rand.New(rand.NewPCG(*firstSeed, 0))))
	}
}

func randomPairs(rng *rand.Rand) (out []event) {
	all := slices.DeleteFunc(slices.Clone(siteEvents), func(e event) bool { return !e.overlaps })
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

// measureRow prints the result of some events, and its limits. Counts are medians. Times are means, because they depend on the phase
// of a timer.
func measureRow(t *testing.T, row event, number uint64, events []event) {
	rng := rand.New(rand.NewPCG(*firstSeed, 1+number))
	var columns [7][]float64
	for _, e := range events {
		t.Run(e.name, func(t *testing.T) {
			r := measureEvent(t, e, rng.Uint64())
			fmt.Printf("trial %s: %s\n", e.name, r)
			for i, value := range []float64{r.outage.Seconds(), float64(r.moves), float64(r.hooks), float64(r.broken), r.twoHolders.Seconds(),
				float64(r.failed), float64(r.elsewhere)} {
				columns[i] = append(columns[i], value)
			}
		})
	}
	if row.needsMajority && *system == defaultDrover {
		row.allowed = byDesign
	}
	median := regression.Median
	switch {
	case len(columns[0]) == 0:
	case isAnycast(row.site):
		fmt.Printf("anycast|%s|%d|%s|%s|%.0f|%.0f|%.0f|%t\n", *system, number, row.name, row.site, median(columns[5]), median(columns[3]),
			median(columns[6]), row.allowed == byDesign)
	default:
		fmt.Printf("row|%s|%d|%s|%s|%.1f|%.0f|%.0f|%.0f|%.1f|%g|%t\n", *system, number, row.name, row.site, mean(columns[0]),
			median(columns[1]), median(columns[2]), median(columns[3]), mean(columns[4]), cmp.Or(row.allowed, time.Second).Seconds(), row.routine)
		fmt.Printf("outage|%d|%s|%s|%.3f|%.3f\n", number, row.name, row.site, mean(columns[0]), standardError(columns[0]))
	}
}

func mean(values []float64) (m float64) {
	for _, v := range values {
		m += v / float64(len(values))
	}
	return m
}

// standardError returns the standard deviation of the mean, or 0 for a single value.
func standardError(values []float64) float64 {
	m, n, squares := mean(values), float64(len(values)), 0.0
	for _, v := range values {
		squares += (v - m) * (v - m)
	}
	return math.Sqrt(squares / max(1, n-1) / n)
}

func measureEvent(t *testing.T, e event, seed uint64) impact {
	r := newSite(t, e.site, e.prepare).beginTrial(seed)
	r.inject(e)
	r.repair()
	if r.crowd.checkServed(t.Context()) == nil {
		r.awaitRecovery() // a daemon that starts slowly may only now interrupt the clients
	}
	return r.finish()
}
