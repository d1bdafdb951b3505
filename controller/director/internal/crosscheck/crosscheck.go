// Package crosscheck distinguishes the faults of a director from the faults of real servers, by repeating its failed probes on the other
// directors. A director is blind for a service if its checks fail for all real servers while another director's pass.
package crosscheck

import (
	"context"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// roundInterval is the minimum time between the starts of two rounds for a service, unless a further server fails.
	roundInterval = 250 * time.Millisecond
	// settledInterval replaces it once the result is clear.
	settledInterval = time.Second
	// scanGap collects the results of probes that end at about the same time.
	scanGap = 20 * time.Millisecond
	// maxRounds limits the rounds that run at the same time.
	maxRounds = 32

	// The number of consecutive rounds after which a difference counts. A server that fails at random causes one in at most 15 % of them.
	unreachedRounds, blindRounds = 2, 4
)

// Checks is the part of [health.Engine] that a [Checker] uses.
type Checks interface {
	View() health.View
	OwnResults(ipvs.Key) health.OwnResults
	Try(context.Context, ipvs.Key, ipvs.DestKey) (health.State, error)
	SetVouched(health.Vouched)
}

// Options are the inputs of a [Checker].
type Options struct {
	Checks Checks
	Spec   func() *spec.Spec // in force, with the members of pools
	Others func() []string   // the other live directors
	// Ask calls [Checker.Serve] on another director.
	Ask     func(ctx context.Context, director string, q Query) (Response, error)
	Changed func() // called when the findings have changed; must not block
}

// Finding is a service whose checks fail on this director, and may pass on others.
type Finding struct {
	Service *spec.Service
	// Blind is set once the failure of all servers is known to be this director's fault. It stays set until a check passes here.
	Blind bool
	// Undecided is set while no check passes, and the comparison has no result yet.
	Undecided bool
	// Unreached has servers that keep failing here, although they pass elsewhere.
	Unreached []ipvs.DestKey
	// Witnesses are the directors whose probes passed in the last round, and Failure is the error of this director's.
	Witnesses []string
	Failure   string
}

// Checker runs the comparisons. It sends nothing while all checks pass.
type Checker struct {
	o        Options
	wake     chan struct{} // capacity 1
	findings atomic.Pointer[[]Finding]

	// Only the goroutine of Run uses these.
	inquiries map[ipvs.Key]*inquiry
	running   int
}

// New returns a Checker without findings.
func New(o Options) *Checker {
	c := &Checker{o: o, wake: make(chan struct{}, 1)}
	c.findings.Store(new([]Finding))
	return c
}

// Findings returns the current findings, in the order of the services. They must not be modified.
func (c *Checker) Findings() []Finding { return *c.findings.Load() }

// Wake signals new results of checks. It does not block.
func (c *Checker) Wake() { wakeup.Signal(c.wake) }

// Run compares the checks until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	var rounds sync.WaitGroup
	defer rounds.Wait()
	ended := make(chan func(), maxRounds)
	start := func(x *inquiry, r round) {
		rounds.Go(func() {
			out := c.run(ctx, &r)
			ended <- func() { x.conclude(&out) }
			c.Wake()
		})
	}
	for {
		for range len(ended) {
			(<-ended)()
			c.running--
		}
		c.scan(start)
		var next <-chan time.Time
		if len(c.inquiries) > 0 {
			next = time.After(roundInterval)
		}
		time.Sleep(scanGap)
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		case <-next:
		}
	}
}

// scan updates the inquiries from the latest probes, starts the rounds that are due, and publishes the findings.
func (c *Checker) scan(start func(*inquiry, round)) {
	s, view, before, now := c.o.Spec(), c.o.Checks.View(), c.inquiries, time.Now()
	pause := max(settledInterval, time.Duration(len(before))*roundInterval) // many dead services must not flood the cluster
	c.inquiries = make(map[ipvs.Key]*inquiry)
	vouched := make(health.Vouched)
	var findings []Finding
	for i := range s.Services {
		svc := &s.Services[i]
		// The users of a source must not be able to move a group.
		if len(svc.Checks) == 0 || s.InSource(svc.Addr) {
			continue
		}
		own, x := c.o.Checks.OwnResults(svc.Key), before[svc.Key]
		if x == nil {
			x = new(inquiry)
		}
		if !x.update(&own, view[svc.Key]) {
			continue
		}
		c.inquiries[svc.Key] = x
		if c.running < maxRounds && x.due(now, pause) {
			c.running++
			start(x, x.begin(svc, now))
		}
		if len(x.vouched) > 0 {
			vouched[svc.Key] = x.vouched
		}
		if f := x.finding(svc); f.Blind || f.Undecided || len(f.Unreached) > 0 {
			findings = append(findings, f)
		}
	}
	c.o.Checks.SetVouched(vouched)
	if !reflect.DeepEqual(*c.findings.Swap(&findings), findings) {
		c.o.Changed()
	}
}
