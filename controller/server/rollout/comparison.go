package rollout

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// sampleInterval is a little more than the interval in which directors count handshakes.
	sampleInterval = 1100 * time.Millisecond
	// samplesBefore is the number of samples before a change. A subject with clients in each of them is steady.
	samplesBefore = 3
	// A steady subject has failed after maxSilence without any client, or after minSilence if the time is up. With fewer than
	// busyClients before the change, such a pause may be chance, and it has settleTime instead of maxSilence.
	minSilence, maxSilence, busyClients = 4 * time.Second, 10 * time.Second, 6
	// settleTime is when the failures of new addresses begin to count, unless the time is up earlier.
	settleTime = 30 * time.Second
	// directorsLag is how long after its start a director may count a failed connection.
	directorsLag = 5 * time.Second
)

// comparison compares what clients get before and after a change.
type comparison struct {
	ask      func(context.Context, map[string]outcome.Query) []*witness
	changed  *difference
	baseline uint64
	exempt   *exemptions // nil without AllowOutage

	readings map[string]map[outcome.Subject]outcome.Reading // the last ones of each witness
	failures map[string]string                              // of the witnesses that have not responded last time
	series   map[outcome.Subject]*series
	marks    map[string]map[outcome.Subject]outcome.Reading // the readings at changeAt
	sampled  time.Time
	changeAt time.Time     // when all nodes ran the change
	after    time.Duration // from then until the last sample
}

type series struct {
	outcome.Series
	concerned bool
	all       outcome.Counts // of all samples after the first, even discarded ones
	resumed   bool           // a client was served later than in the first sample after the change, which may have earlier requests
}

func newComparison(ask func(context.Context, map[string]outcome.Query) []*witness, changed *difference) *comparison {
	return &comparison{ask: ask, changed: changed, baseline: rand.Uint64() | 1, failures: make(map[string]string),
		readings: make(map[string]map[outcome.Subject]outcome.Reading), series: make(map[outcome.Subject]*series)}
}

// sample returns the outcomes since the last call. changes has [outcome.Query.Change] by role, and may be nil.
func (c *comparison) sample(ctx context.Context, changes map[string]*outcome.Change) map[outcome.Subject]outcome.Counts {
	first := c.sampled.IsZero()
	queries := map[string]outcome.Query{admin.Director: {Baseline: c.baseline, Change: changes[admin.Director]}}
	if c.changed.distributed {
		queries[admin.Distributor] = outcome.Query{Baseline: c.baseline, Start: first, Change: changes[admin.Distributor]}
	}
	out := make(map[outcome.Subject]outcome.Counts)
	c.sampled = time.Now()
	for _, w := range c.ask(ctx, queries) {
		last, known := c.readings[w.name]
		if w.failure != "" {
			c.failures[w.name] = w.failure
			continue
		}
		delete(c.failures, w.name)
		c.readings[w.name] = make(map[outcome.Subject]outcome.Reading, len(w.Readings))
		for _, x := range w.Readings {
			c.readings[w.name][x.Subject] = x
			if c.series[x.Subject] == nil {
				c.series[x.Subject] = &series{concerned: c.changed.concerns(x.Subject)}
			}
			if sum := out[x.Subject]; known || first {
				sum.AddGrowth(last[x.Subject].Counts, x.Counts)
				out[x.Subject] = sum
			}
			if known {
				c.series[x.Subject].all.AddGrowth(last[x.Subject].Counts, x.Counts)
			}
		}
		for _, x := range w.Baselines {
			if s := c.series[x.Subject]; s != nil {
				s.Baseline.AddGrowth(outcome.Counts{}, x.Counts)
			}
		}
	}
	return out
}

// observeBefore takes the samples before the change, and fetches the baselines, without the undone periods. Unless wait is set, it
// returns at once if there has never been a client.
func (c *comparison) observeBefore(ctx context.Context, wait bool, undone [][2]time.Time) {
	for s, counts := range c.sample(ctx, nil) {
		c.series[s].Earlier = counts
	}
	if !wait && len(c.series) == 0 {
		c.sample(ctx, c.describeChange(undone))
		return
	}
	for n := 1; n <= samplesBefore && wakeup.Sleep(ctx, sampleInterval-time.Since(c.sampled)); n++ {
		var changes map[string]*outcome.Change
		if n == samplesBefore || len(c.failures) > 0 && time.Since(c.sampled) >= witnessTimeout { // further timeouts would delay the change
			changes, n = c.describeChange(undone), samplesBefore
		}
		for s, counts := range c.sample(ctx, changes) {
			c.series[s].Earlier.AddGrowth(outcome.Counts{}, counts)
			c.series[s].Before.Add(counts)
		}
	}
	for _, s := range c.series {
		if s.Baseline.Total() == 0 {
			s.Baseline = s.Before.Counts
		}
	}
}

// describeChange returns [outcome.Query.Change] by role. The omitted periods have a margin for the nodes' intervals.
func (c *comparison) describeChange(undone [][2]time.Time) map[string]*outcome.Change {
	directors, distributors := new(outcome.Change), new(outcome.Change)
	for _, p := range undone {
		if began, ended := time.Since(p[0])+sampleInterval, time.Since(p[1])-2*sampleInterval; ended < outcome.BaselineAge {
			directors.Omit = append(directors.Omit, outcome.Span{Began: began, Ended: ended - directorsLag})
			distributors.Omit = append(distributors.Omit, outcome.Span{Began: began, Ended: ended})
		}
	}
	if c.exempt != nil {
		distributors.Removed = c.exempt.routes
	}
	return map[string]*outcome.Change{admin.Director: directors, admin.Distributor: distributors}
}

// observeAfter takes a sample if one is due. The first one only marks the change. Directors count late, so their second one is discarded,
// too.
func (c *comparison) observeAfter(ctx context.Context) {
	if c.changeAt.IsZero() {
		c.sample(ctx, nil)
		c.changeAt, c.marks = c.sampled, maps.Clone(c.readings)
	}
	if time.Since(c.sampled) < sampleInterval {
		return
	}
	for subject, counts := range c.sample(ctx, nil) {
		s := c.series[subject]
		if c.after > 0 || !subject.Address.IsValid() {
			s.After.Add(counts)
		}
		s.resumed, s.Deferred = s.resumed || c.after > 0 && counts.Served > 0, outcome.Deferred{}
		for name, mark := range c.marks {
			s.Deferred.AddGrowth(mark[subject].Deferred, c.readings[name][subject].Deferred)
		}
	}
	c.after = c.sampled.Sub(c.changeAt)
}

// replaces reports whether a problem of the verdict is a threshold on failures that the comparison evaluates itself.
func (c *comparison) replaces(p problem.Problem) bool {
	return p.Is(problem.ClientsFailing) && c.failures[p.Node] == ""
}

// evaluate returns the subjects whose clients are worse off, and whether others need more time. last means that the time is up.
func (c *comparison) evaluate(last bool) (confirmed []problem.Problem, open bool) {
	for subject, s := range c.series {
		p := problem.ClientsFailing.New(problem.Details{Text: "clients of " + subject.String() + " fail", Cause: c.worse(subject, s, last)})
		if subject.Address.IsValid() {
			p.VIP = subject.Address.Addr().String()
		}
		switch {
		case c.exempt.covers(subject), p.Cause == "" && !c.silent(subject, s):
			continue
		case p.Cause != "":
		case c.after >= settleTime, c.after >= maxSilence && s.Before.Served >= busyClients, last && c.after >= minSilence:
			if !c.lockedOut(subject, s) {
				continue
			}
			p.Text, p.Cause = subject.String()+" serves no clients", "it had steady clients until the change"
		default:
			open = true
			continue
		}
		confirmed = append(confirmed, p)
	}
	slices.SortFunc(confirmed, func(a, b problem.Problem) int { return strings.Compare(b.Text, a.Text) }) // routes before listeners
	return confirmed, open || c.after == 0
}

// worse describes a kind of failure that has become more frequent; "" if there is none.
func (c *comparison) worse(subject outcome.Subject, s *series, last bool) string {
	for _, f := range []outcome.Failure{outcome.Unrouted, outcome.Error, outcome.Rejected} {
		x := outcome.Situation{Concerned: s.concerned || s.After.Moved > 0, Settled: last || c.after >= settleTime, Final: last}
		if subject.Kind == outcome.Listener && f == outcome.Error { // this share follows the mix of its routes, which are compared themselves
			x.Concerned = false
		}
		narrowed := f == outcome.Unrouted && c.exempt != nil && (s.After.Served > 0 || !x.Settled) // it has lost some hosts or paths
		after, before := s.Since(x).Share(f), s.Usual().Share(f)
		if !narrowed && s.Worse(f, x) && (after.Failed >= outcome.MinFailures || !c.ordinaryElsewhere(subject, f)) {
			return fmt.Sprintf("%d of %d %s since the change, and %d of %d before", after.Failed, after.All, describeFailure(subject, f),
				before.Failed, before.All)
		}
	}
	return ""
}

// ordinaryElsewhere reports whether the change works for another subject that usually has such failures. Among many quiet routes of one
// application, the only request of some will then fail by chance.
func (c *comparison) ordinaryElsewhere(subject outcome.Subject, f outcome.Failure) bool {
	for other, s := range c.series {
		if f != outcome.Unrouted && other.Kind == subject.Kind && s.concerned && s.Usual().Failed[f] > 0 && s.Observed() {
			return true
		}
	}
	return false
}

// silent reports whether a changed subject had repeated clients, and serves none any longer.
func (c *comparison) silent(subject outcome.Subject, s *series) bool {
	return subject.Kind != outcome.Replies && s.concerned && s.Before.Serving > 1 && !s.resumed && len(c.failures) == 0
}

// lockedOut reports whether the change explains the silence of a subject: its clients may no longer arrive, or they try in vain. Otherwise
// they have just stopped.
func (c *comparison) lockedOut(subject outcome.Subject, s *series) bool {
	unserved := s.all.Begun+s.Before.Served > s.all.Served+s.Before.Total()
	moved := c.changed.moved[subject] || c.changed.vips[subject.Address.Addr()]
	return moved && s.After.Served == 0 || unserved && s.Before.Serving == samplesBefore
}

func describeFailure(s outcome.Subject, f outcome.Failure) string {
	switch {
	case s.Kind == outcome.Handshakes:
		return "handshakes have failed"
	case s.Kind == outcome.Replies:
		return "connections have got no reply"
	case f == outcome.Unrouted:
		return "requests have matched no route"
	case f == outcome.Rejected:
		return "requests were rejected, with status 4xx or in the TLS handshake,"
	}
	return "requests have got status 5xx or no response"
}

// unobserved describes what the change concerns, but has had too little traffic since.
func (c *comparison) unobserved() (out []string) {
	served := func(match func(outcome.Subject) bool) bool {
		for subject, s := range c.series {
			if s.Observed() && match(subject) {
				return true
			}
		}
		return false
	}
	names := c.unobservedAtDistributors()
	for _, p := range c.changed.services {
		tcp := p.Now != nil && p.Now.Transport() == ipvs.TCP
		if tcp && !served(func(s outcome.Subject) bool { return servesTCP(p.Now, s.Address) }) {
			names = append(names, "service "+p.Now.Name)
		}
	}
	for vip := range c.changed.vips {
		if !served(func(s outcome.Subject) bool { return s.Address.Addr() == vip }) {
			names = append(names, "VIP "+vip.String())
		}
	}
	slices.Sort(names)
	for _, why := range slices.Sorted(maps.Values(c.failures)) {
		out = append(out, "some clients ("+why+")")
	}
	for _, name := range names {
		out = append(out, "clients of "+name)
	}
	for _, name := range slices.Sorted(slices.Values(c.changed.added)) {
		out = append(out, "new clients of "+name)
	}
	if c.changed.timeouts {
		out = append(out, "the effect of the new timeouts on idle connections")
	}
	return out
}

// unobservedAtDistributors returns the routes and listeners with too little traffic that have changed, or have lost requests to others.
func (c *comparison) unobservedAtDistributors() (names []string) {
	for subject := range c.changed.subjects {
		if s := c.series[subject]; s == nil || !s.Observed() {
			names = append(names, subject.String())
		}
	}
	for subject, s := range c.series {
		if s.After.Moved > 0 && !c.changed.subjects[subject] && !s.Observed() {
			names = append(names, subject.String())
		}
	}
	return names
}
