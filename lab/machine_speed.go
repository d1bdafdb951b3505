package lab

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/drover-lb/drover/lab/probe"
	"github.com/drover-lb/drover/lab/uml"
)

// fair is the speed of the machine, relative to what the lab needs, from which on it is not mentioned.
const fair = 0.8

// compared is the speed from which on latencies can be compared. Below it, clients mostly wait for the machine instead of the servers.
const compared = 0.5

// measureMachine measures the speed of the machine, logs it if the machine is slow, and continues to measure until stop is called.
func (r *run) measureMachine(ctx context.Context) (stop func(), err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("failed to measure the speed of the machine: it is far too slow"))
	defer cancel()
	r.pace = newPace(probe.Now())
	if stop, err = r.pace.follow(ctx); err != nil {
		return nil, err
	}
	r.pace.mu.Lock()
	share := r.pace.rate
	r.pace.mu.Unlock()
	if share >= fair {
		return stop, nil
	}
	r.out.note(fmt.Sprintf("the machine has %s of the required speed: timeouts are extended. "+
		"Expectations do not change; those that cannot be measured are reported", percent(share)))
	return stop, nil
}

// allClients is the share of overloaded CPUs that all clients together may use. Their back ends need about as much again.
const allClients = 0.25

// clientShare returns the share of overloaded CPUs that each client may use. It returns 0, for no limit, if the result depends on
// the rate of requests: the lab measures faults, or a server is so slow that requests are queued.
func (c *Config) clientShare() float64 {
	if c.measures {
		return 0
	}
	clients := 0
	for _, h := range c.Hosts {
		for _, p := range h.Run {
			switch {
			case p.Probe == nil:
			case p.Probe.ServiceTime > 0:
				return 0
			case !p.Probe.Listen.IsValid():
				clients++
			}
		}
	}
	return allClients / float64(max(clients, 1))
}

// noteSlowedClients reports the clients that have sent fewer requests than the lab specifies.
func (r *run) noteSlowedClients() {
	for _, p := range r.order {
		if fewer := p.series.Fewer(); fewer > 1 {
			r.out.note(fmt.Sprintf("%s sent up to %d times fewer requests while the machine was overloaded", p.Ref(), fewer))
		}
	}
}

func percent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

// slowly describes the speed of the machine if it was slow.
func (r *run) slowly(w probe.Window) string {
	if share := r.pace.share(w); share < fair {
		return fmt.Sprintf(" (extended, because the machine had %s of the required speed)", percent(share))
	}
	return ""
}

// timedCheck is an expectation with an upper time limit for clients.
type timedCheck interface {
	Check
	// byPace reports whether the expectation is met if times are measured with the lab's own clock, and the relevant window.
	byPace(r *run, now time.Duration) (ok bool, w probe.Window)
}

// excuse reports whether an expectation failed only because of the machine's speed, with a description. A virtual clock has no such excuse.
func (r *run) excuse(ctx context.Context, c Check) (text string, ok bool) {
	timed, ok := c.(timedCheck)
	if !ok || uml.OnVirtualClock() {
		return "", false
	}
	now := probe.Now()
	r.pace.known(ctx, now)
	held, w := timed.byPace(r, now)
	share := r.pace.share(w)
	return fmt.Sprintf("not measured, the machine had %s of the required speed", percent(share)), held && share < fair
}

func (c checkConnections) byPace(r *run, now time.Duration) (bool, probe.Window) {
	got := r.procs[c.probe].series.Connections(probe.Window{From: r.marks[c.since], To: now})
	w := probe.Window{From: got.GapFrom, To: got.GapFrom + got.Gap}
	return r.pace.passed(w.From, w.To) <= c.gap.max && got.Gap >= c.gap.min && c.failed.holds(got.Failed) && c.ok.holds(got.OK) && !c.client.IsValid(), w
}

func (c checkStreams) byPace(r *run, now time.Duration) (bool, probe.Window) {
	got := r.procs[c.probe].series.Streams(probe.Window{From: r.marks[c.since], To: now})
	w := probe.Window{From: got.WorstFrom, To: got.WorstFrom + got.Worst}
	return r.pace.passed(w.From, w.To) <= c.stall.max && c.survived.holds(got.Alive) && c.broken.holds(got.Broken), w
}

func (c checkLatency) byPace(r *run, now time.Duration) (bool, probe.Window) {
	w := probe.Window{From: r.marks[c.since], To: now}
	got, known := quantile(r.procs[c.probe].series.Latencies(w), c.quantile)
	if c.below && r.pace.share(w) > compared {
		return false, w
	}
	return known && got >= c.bounds.min && time.Duration(float64(got)*r.pace.share(w)) <= c.bounds.max, w
}
