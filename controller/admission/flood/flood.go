// Package flood keeps the connection table within the memory of the smallest director.
//
// Each director derives its capacity from the memory that is available, and publishes it. One that gets clients stops admitting new flows
// at the smallest capacity, and so admits them only as fast as entries expire. Clients that it has served may exceed that limit by a
// margin. No entry is ever removed, so open connections survive.
package flood

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/admission"
	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/internal/host/memlimit"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const capacityRecord gossip.Record[Capacity] = "capacity"

const (
	topic = "flood"

	// refreshInterval is how often the served clients in the filter, and the numbers in the problem, are replaced.
	refreshInterval = 3 * time.Second
	surveyInterval  = 30 * time.Second
)

// Kernel counts the entries of the connection table.
type Kernel interface {
	Services(context.Context) ([]ipvs.ServiceEntry, error)
	ScheduledConnections() (uint64, error)
	Timeouts(context.Context) (ipvs.Timeouts, error)
}

// Filter refuses new flows; [admission.Enforcer] implements it.
type Filter interface {
	Arm(*admission.Served)
	Limit(admission.Limit) error
}

// Options are the inputs of a [Guard].
type Options struct {
	Kernel Kernel
	Filter Filter
	Served *Served
	Memory func() memlimit.Host
	// Connections calls visit for the entries of the table, until that returns false or a time limit is reached.
	Connections   func(ctx context.Context, visit func(*ipvs.Connection) bool) (complete bool, err error)
	Specification func() *spec.Spec
	// Receives returns a function that reports whether the clients of a service arrive at this director.
	Receives func() func(*spec.Service) bool
	Node     *cluster.Node
	// Copies returns the other live directors that keep a copy of this one's table.
	Copies func() []string
	Log    *slog.Logger
}

// Guard limits the new flows of a director.
type Guard struct {
	o        Options
	pressure pressure

	examined  time.Time
	scheduled uint64 // flows until then
	counted   count
	published Capacity
	limit     admission.Limit

	refreshed time.Time // zero while the filter is not armed
	reported  problem.Severity
	surveyed  time.Time         // likewise
	surveying chan netip.Prefix // nil unless a survey is in progress
	source    netip.Prefix
}

// count is a reading of the table's size.
type count struct {
	entries   int64
	scheduled uint64
	memory    memlimit.Host
}

// New returns a Guard that does nothing before it runs.
func New(o Options) *Guard { return &Guard{o: o} }

// Run guards the table until ctx ends. A limit then expires by itself, unless the next process renews it.
func (g *Guard) Run(ctx context.Context) {
	for next := time.After(0); ; {
		select {
		case <-ctx.Done():
			return
		case g.source = <-g.surveying:
			g.surveying, g.refreshed = nil, g.refreshed.Add(-refreshInterval)
		case <-next:
			began := time.Now()
			pause := g.examine(ctx, began)
			next = wakeup.After(max(pause, min(4*time.Since(began), maxInterval))) // many real servers take long to list
		}
	}
}

// examine updates the limit, and returns the time until the next call.
func (g *Guard) examine(ctx context.Context, now time.Time) time.Duration {
	if len(g.o.Specification().Services) == 0 && g.refreshed.IsZero() {
		return maxInterval
	}
	memory := g.o.Memory()
	scheduled, err := g.o.Kernel.ScheduledConnections()
	if err != nil || memory.Total == 0 {
		return maxInterval // the controller reports an IPVS that is missing
	}
	if !g.examined.IsZero() && scheduled >= g.scheduled {
		g.pressure.addFlows(scheduled-g.scheduled, now.Sub(g.examined), now)
	}
	g.examined, g.scheduled = now, scheduled
	if g.pressure.rate == 0 && !g.receivesClients() {
		g.pressure.observed = 0
	}
	if c, _ := g.smallestCapacity(); g.pressure.armed(now) || g.counted.outdated(scheduled, memory, c) {
		g.countEntries(ctx, memory)
	}
	if g.counted.memory.Total == 0 {
		return maxInterval
	}
	c, smallest := g.smallestCapacity()
	limit := g.pressure.evaluate(g.counted.entries, c, now)
	if !g.pressure.armed(now) || !g.receivesClients() {
		g.disarm()
		return g.pressure.interval(g.counted.entries, c)
	}
	g.setLimit(limit)
	g.startSurvey(ctx, now)
	g.refresh(c, smallest, now)
	return g.pressure.interval(g.counted.entries, c)
}

// outdated reports whether the table may have grown by a good part of its room, or the capacity may have changed. Counting needs a listing
// of all real servers, which costs far more than the other readings.
func (c *count) outdated(scheduled uint64, memory memlimit.Host, smallest Capacity) bool {
	change := memory.Available - c.memory.Available
	return c.memory.Total == 0 || max(change, -change) > memory.Total/64 ||
		entriesPerFlow*int64(scheduled-c.scheduled) > (smallest.Others-c.entries)/8
}

func (g *Guard) countEntries(ctx context.Context, memory memlimit.Host) {
	services, err := g.o.Kernel.Services(ctx)
	if err != nil { // the controller reports that; the new flows are an upper bound
		g.counted.entries += int64(g.scheduled - min(g.counted.scheduled, g.scheduled))
		g.counted.scheduled = g.scheduled
		return
	}
	g.counted = count{entries: ipvs.CountEntries(services), scheduled: g.scheduled, memory: memory}
	if own := capacityOf(memory, g.counted.entries); own.differsFrom(g.published) && capacityRecord.Publish(g.o.Node, own) == nil {
		g.published = own
	}
}

// smallestCapacity returns the capacity for this director's table, and the director that determines it.
func (g *Guard) smallestCapacity() (c Capacity, node string) {
	c, node = capacityOf(g.counted.memory, g.counted.entries), g.o.Node.Name()
	for name, other := range capacityRecord.Alive(g.o.Node, node) {
		if other.Others < c.Others && slices.Contains(g.o.Copies(), name) {
			c, node = Capacity{other.Others, min(other.Served, c.Served)}, name
		}
	}
	return c, node
}

// receivesClients reports whether clients arrive at this director. A standby must not refuse what the active one sends to its real server.
func (g *Guard) receivesClients() bool {
	receives := g.o.Receives()
	return slices.ContainsFunc(g.o.Specification().Services, func(s spec.Service) bool { return receives(&s) })
}

func (g *Guard) setLimit(l admission.Limit) {
	if l == admission.AdmitAll && g.limit == l {
		return
	}
	_ = g.o.Filter.Limit(l) // it fails if the filter cannot be loaded, which that reports
	g.limit = l
}

func (g *Guard) disarm() {
	if g.refreshed.IsZero() {
		return
	}
	g.setLimit(admission.AdmitAll)
	g.o.Filter.Arm(nil)
	g.refreshed, g.surveyed, g.surveying, g.source = time.Time{}, time.Time{}, nil, netip.Prefix{}
	g.report("")
}

// startSurvey reads the table in the background, if that is due.
func (g *Guard) startSurvey(ctx context.Context, now time.Time) {
	if g.surveying != nil || !g.pressure.warns(now) || now.Sub(g.surveyed) < surveyInterval {
		return
	}
	var surgeSince time.Time
	if g.surveyed.IsZero() { // later, the older flows are those of the flood
		surgeSince = g.pressure.surgeSince
	}
	result := make(chan netip.Prefix, 1)
	g.surveyed, g.surveying = now, result
	go func() { result <- g.survey(ctx, surgeSince) }()
}

// refresh passes the served clients to the filter, and reports the state.
func (g *Guard) refresh(c Capacity, smallest string, now time.Time) {
	var severity problem.Severity
	switch {
	case g.pressure.refuses(now):
		severity = problem.Critical
	case g.pressure.warns(now):
		severity = problem.Degraded
	}
	if now.Sub(g.refreshed) < refreshInterval && severity == g.reported {
		return
	}
	g.refreshed = now
	g.o.Filter.Arm(g.o.Served.all())
	if severity == "" {
		g.report(severity)
		return
	}
	d := problem.Details{Severity: severity, Text: "the connection table of " + g.o.Node.Name() + " is filling the memory",
		Cause: fmt.Sprintf("it has %d entries, and %s has memory for %d", g.counted.entries, smallest, c.Others),
		Fix:   "drover top --clients shows the sources; if these are real clients, add memory or lower the timeouts"}
	if severity == problem.Critical {
		d.Text = "the connection table of " + g.o.Node.Name() + " is full, so it refuses new flows of unknown clients"
	}
	if g.source.IsValid() {
		d.Cause += fmt.Sprintf("; most are from %s", g.source)
	}
	own := slices.Concat(iprange.NotPublic, g.o.Specification().NeverBan)
	if g.source.IsValid() && !slices.ContainsFunc(own, g.source.Overlaps) {
		d.Fix = fmt.Sprintf("if that is a flood, run drover ban %s --for 1h; %s", g.source, d.Fix)
	}
	g.report(severity, problem.TableFull.New(d))
}

func (g *Guard) report(severity problem.Severity, problems ...problem.Problem) {
	g.reported = severity
	if err := gossip.Report(g.o.Node, topic, problems...); err != nil {
		g.o.Log.Warn("failed to report the state of the connection table", "error", err)
	}
}
