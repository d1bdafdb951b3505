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
	"github.com/drover-lb/drover/internal/gossip/outcome"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// sampleInterval is a little more than the interval in which directors count handshakes.
	sampleInterval = 1100 * time.Millisecond
	// samplesBefore is the number of samples before a change. A subject with clients in each of them is steady.
	samplesBefore = 3
	// A steady subject has failed after maxSilence without any client, or after minSilence if the time is up.
	minSilence, maxSilence = 4 * time.Second, 10 * time.Second
)

// comparison compares what clients get before and after a change.
type comparison struct {
	ask      func(context.Context, map[string]outcome.Query) []*witness
	changed  *difference
	baseline uint64

	readings map[string]map[outcome.Subject]outcome.Counts // the last ones of each witness
	failures map[string]string                             // of the witnesses that have not responded last time
	series   map[outcome.Subject]*series
	sampled  time.Time
	before   time.Duration // the time that the samples before the change cover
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
		readings: make(map[string]map[outcome.Subject]outcome.Counts), series: make(map[outcome.Subject]*series)}
}

// sample returns the outcomes since the last call.
func (c *comparison) sample(ctx context.Context) map[outcome.Subject]outcome.Counts {
	first := c.sampled.IsZero()
	queries := map[string]outcome.Query{admin.Director: {Baseline: c.baseline}}
	if c.changed.distributed {
		queries[admin.Distributor] = outcome.Query{Baseline: c.baseline, Start: first}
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
		c.readings[w.name] = make(map[outcome.Subject]outcome.Counts, len(w.Readings))
		for _, x := range w.Readings {
			c.readings[w.name][x.Subject] = x.Counts
			if c.series[x.Subject] == nil {
				c.series[x.Subject] = &series{concerned: c.changed.concerns(x.Subject)}
			}
			if sum := out[x.Subject]; known || first {
				sum.AddGrowth(last[x.Subject], x.Counts)
				out[x.Subject] = sum
			}
			if known {
				c.series[x.Subject].all.AddGrowth(last[x.Subject], x.Counts)
			}
		}
	}
	return out
}

// observeBefore takes the samples before the change. Unless wait is set, it returns at once if there has never been a client.
func (c *comparison) observeBefore(ctx context.Context, wait bool) {
	for s, counts := range c.sample(ctx) {
		c.series[s].Earlier = counts
	}
	for began := c.sampled; (wait || len(c.series) > 0) && c.before < samplesBefore*sampleInterval; c.before = c.sampled.Sub(began) {
		if !wakeup.Sleep(ctx, sampleInterval-time.Since(c.sampled)) {
			return
		}
		for s, counts := range c.sample(ctx) {
			c.series[s].Earlier.AddGrowth(outcome.Counts{}, counts)
			c.series[s].Before.Add(counts)
		}
	}
}

// observeAfter takes a sample if one is due. The first one only marks the change. Directors count late, so their second one is discarded,
// too.
func (c *comparison) observeAfter(ctx context.Context) {
	if c.changeAt.IsZero() {
		c.sample(ctx)
		c.changeAt = c.sampled
	}
	if time.Since(c.sampled) < sampleInterval {
		return
	}
	for s, counts := range c.sample(ctx) {
		if c.after > 0 || !s.Address.IsValid() {
			c.series[s].After.Add(counts)
		}
		c.series[s].resumed = c.series[s].resumed || c.after > 0 && counts.Served > 0
	}
	c.after = c.sampled.Sub(c.changeAt)
}

// evaluate returns the subjects whose clients are worse off, and whether others need more time. last means that the time is up.
func (c *comparison) evaluate(last bool) (confirmed []admin.Problem, open bool) {
	for subject, s := range c.series {
		x := outcome.Situation{Concerned: s.concerned || s.After.Moved > 0, Final: last, After: c.after}
		if !subject.Address.IsValid() { // directors only count known clients, so no scanner
			x.Before = c.before
		}
		p := problem.ClientsFailing.New(problem.Details{})
		if subject.Address.IsValid() {
			p.VIP = subject.Address.Addr().String()
		}
		switch failure, worse := s.Worse(x); {
		case worse:
			p.Text = "clients of " + subject.String() + " fail"
			p.Cause = fmt.Sprintf("%d of %d %s since the change", s.After.Failed[failure], s.After.Total(), describeFailure(subject, failure))
		case !c.silent(subject, s):
			continue
		case c.after >= maxSilence || last && c.after >= minSilence:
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
	slices.SortFunc(confirmed, func(a, b admin.Problem) int { return strings.Compare(b.Text, a.Text) }) // routes before listeners
	return confirmed, open || c.after == 0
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

// unobserved describes what the change concerns, but has served no client since.
func (c *comparison) unobserved() (out []string) {
	served := func(match func(outcome.Subject) bool) bool {
		for subject, s := range c.series {
			if s.After.Served > 0 && match(subject) {
				return true
			}
		}
		return false
	}
	var names []string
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
	for subject := range c.changed.subjects {
		if s := c.series[subject]; s == nil || s.After.Served == 0 {
			names = append(names, subject.String())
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
