package rollout

import (
	"context"
	"flag"
	"math"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/distributor/requestwatch"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/internal/problem"
)

var (
	sites = flag.Int("sites", 20, "the number of sites in TestNoisySites")
	seed  = flag.Uint64("seed", 1, "of TestNoisySites")
)

var simulatedSubjects = []outcome.Subject{{Kind: outcome.Listener, Name: "front"}, {Kind: outcome.Route, Name: "www"}}

// noisySite is a distributor with one route. It counts random requests as package proxy does, in the time of package synctest.
type noisySite struct {
	random *rand.Rand
	rate   float64 // requests per second, without bursts
	// The shares of requests that get a 5xx, get a 404, are abandoned, and fail with fault because of the change.
	errors, missing, abandoned, broken float64
	fault                              outcome.Failure
	clients                            int
	servers                            []string

	now                time.Time // until which requests were sent
	burstEnd, scanEnd  time.Time
	burst, scanRate    float64
	scanner, addresses int // the first address of the scanner, and their number

	watcher   requestwatch.Watcher
	counters  []requestwatch.Counter // of the servers, and then of the route
	critical  []problem.Problem
	visitors  outcome.Visitors
	newcomers *outcome.Newcomers
	recent    outcome.Counter
	history   outcome.History
	totals    [2]outcome.Counts
}

func newNoisySite(r *rand.Rand) *noisySite {
	s := &noisySite{random: r, errors: r.Float64() / 10, missing: r.Float64() / 30, abandoned: r.Float64() / 20, now: time.Now()}
	s.rate, s.clients, s.servers = s.between(0.1, 1000), int(s.between(3, 1e6)), strings.Split("abcdef"[:1+r.IntN(6)], "")
	s.counters = make([]requestwatch.Counter, len(s.servers)+1)
	return s
}

// between returns a number whose logarithm is uniform.
func (s *noisySite) between(low, high float64) float64 {
	return low * math.Pow(high/low, s.random.Float64())
}

func (s *noisySite) request(client int, f outcome.Failure, abandoned bool) {
	from := netip.AddrFrom4([4]byte{10, byte(client >> 16), byte(client >> 8), byte(client)})
	if !abandoned {
		o := [...]requestwatch.Outcome{requestwatch.Served, requestwatch.ServerError, requestwatch.Invalid}[f-outcome.Success]
		s.counters[s.random.IntN(len(s.servers))].Add(requestwatch.ClientOf(from), o, nil)
		s.counters[len(s.servers)].Add(requestwatch.ClientOf(from), o, nil)
	}
	if s.visitors.Add(outcome.AddressOf(from), f) {
		s.recent.Add(f)
	}
	for i := range simulatedSubjects {
		s.totals[i].Begun++
		if s.newcomers == nil || !s.newcomers.Defer(&simulatedSubjects[i], outcome.AddressOf(from), f) {
			s.totals[i].Add(f)
		}
	}
}

// send sends the requests of a second. A burst begins about every five minutes, and a scan every two.
func (s *noisySite) send() {
	r, rate := s.random, s.rate
	if r.IntN(300) == 0 {
		s.burst, s.burstEnd = s.between(2, 10), s.now.Add(time.Duration(1+r.IntN(20))*time.Second)
	}
	if r.IntN(120) == 0 {
		s.scanner, s.addresses = 1<<23+r.IntN(1<<22), 1+r.IntN(4)
		s.scanRate, s.scanEnd = s.between(1, 50), s.now.Add(time.Duration(5+r.IntN(60))*time.Second)
	}
	if s.now.Before(s.burstEnd) {
		rate *= s.burst
	}
	for at := r.ExpFloat64(); at < rate; at += r.ExpFloat64() {
		switch client, x := r.IntN(s.clients), r.Float64(); {
		case s.broken > 0 && r.Float64() < s.broken:
			s.request(client, s.fault, false)
		case x < s.errors+s.abandoned:
			s.request(client, outcome.Error, x >= s.errors)
		case x > 1-s.missing:
			s.request(client, outcome.Rejected, false)
		default:
			s.request(client, outcome.Success, false)
		}
	}
	for at := r.ExpFloat64(); at < s.scanRate && s.now.Before(s.scanEnd); at += r.ExpFloat64() {
		f := outcome.Rejected
		if r.Float64() < s.errors {
			f = outcome.Error
		}
		s.request(s.scanner+r.IntN(s.addresses), f, false)
	}
}

// catchUp simulates the seconds that have passed.
func (s *noisySite) catchUp() {
	serving := map[string][]string{"app": s.servers}
	for time.Since(s.now) >= time.Second {
		s.send()
		s.now = s.now.Add(time.Second)
		samples := requestwatch.Samples{}
		samples.Take(requestwatch.Subject{Pool: "app", Route: "www"}, &s.counters[len(s.servers)])
		for i, name := range s.servers {
			samples.Take(requestwatch.Subject{Pool: "app", Server: name}, &s.counters[i])
		}
		if list := s.watcher.Evaluate(samples, serving, s.now); len(s.watcher.CriticalRoutes()) > 0 {
			s.critical = list
		}
		counts := s.recent.Take()
		for _, of := range simulatedSubjects {
			s.history.Add(of, counts, s.now)
		}
		s.visitors.Expire(s.now)
	}
}

func (s *noisySite) ask(_ context.Context, queries map[string]outcome.Query) []*witness {
	s.catchUp()
	w := &witness{name: "edge"}
	if c := queries[admin.Distributor].Change; c != nil {
		s.newcomers, w.Baselines = s.visitors.Newcomers(), s.history.Baselines(c.Omit, time.Now())
	}
	var deferred map[outcome.Subject]outcome.Deferred
	if s.newcomers != nil {
		deferred = s.newcomers.Deferred()
	}
	for i, of := range simulatedSubjects {
		w.Readings = append(w.Readings, outcome.Reading{Subject: of, Counts: s.totals[i], Deferred: deferred[of]})
	}
	return []*witness{w}
}

// verify returns the evidence against a change of the listener and the route that breaks a share of the requests.
func (s *noisySite) verify(ctx context.Context, broken float64) (evidence []problem.Problem) {
	listener, route := simulatedSubjects[0], simulatedSubjects[1]
	c := newComparison(s.ask, &difference{distributed: true, subjects: map[outcome.Subject]bool{listener: true, route: true},
		moved: map[outcome.Subject]bool{listener: true}})
	c.observeBefore(ctx, false, nil)
	s.broken, s.fault = broken, outcome.Failure(s.random.IntN(2))
	for began, last := time.Now(), false; !last && evidence == nil; time.Sleep(evaluateInterval) {
		last = time.Since(began) > 30*time.Second
		c.observeAfter(ctx)
		evidence, _ = c.evaluate(last)
	}
	s.broken, s.newcomers = 0, nil
	return evidence
}

//test:heavy
//test:soak-distributor -sites 1000
func TestNoisySites(t *testing.T) {
	const changes = 5 // harmless ones, in an hour
	n, undone, kept := *sites, 0, 0
	if testing.Short() {
		n = 1
	}
	for i := range n {
		synctest.Test(t, func(t *testing.T) {
			s := newNoisySite(rand.New(rand.NewPCG(*seed, uint64(i))))
			for range changes {
				time.Sleep(time.Hour / changes)
				if evidence := s.verify(t.Context(), 0); evidence != nil {
					undone++
					t.Logf("site %d, %.1f requests/s: a harmless change is undone: %s", i, s.rate, evidence[0].Cause)
				}
			}
			if s.critical != nil {
				t.Errorf("site %d, %.1f requests/s with %.0f %% of errors: %+v", i, s.rate, 100*s.errors, s.critical)
			}
			s.rate = 20
			time.Sleep(outcome.BaselineAge)
			if s.verify(t.Context(), 0.15) == nil {
				kept++
				t.Logf("site %d: a harmful change is kept", i)
			}
		})
	}
	t.Logf("seed %d: %d of %d harmless changes are undone, and %d of %d harmful ones are kept", *seed, undone, changes*n, kept, n)
	if 100*undone >= changes*n || 100*kept >= n {
		t.Error("both must be below 1 %")
	}
}
