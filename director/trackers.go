package director

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/health/probe"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/risefall"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/notify/sink"
)

// tracking is the state of a tracker from the file. [Eligibility.mu] guards state and passedAt.
type tracking struct {
	settings *settings.Tracker
	rerun    chan struct{} // capacity 1: ends the pause between two runs
	state    gossip.Tracker
	passedAt time.Time // start of the last run; zero if that run failed
}

func newTracking(t *settings.Tracker) *tracking {
	return &tracking{settings: t, rerun: make(chan struct{}, 1),
		state: gossip.Tracker{Name: t.Name, Groups: t.Groups, Required: !t.Optional, Weight: t.Weight, State: gossip.TrackerPending}}
}

// requiredProblem returns why a required tracker makes this director ineligible for a group; "" if none does. A tracker without a result
// does so too, or a replica could take the address of the primary at its start. Anycast VIPs are exempt from that, because routers keep
// sending packets during a restart.
func requiredProblem(list []gossip.Tracker, group string) (why string, pending bool) {
	for i := range list {
		switch t := &list[i]; {
		case !t.Required || !t.Fails(group):
		case t.State == gossip.TrackerFailing:
			return fmt.Sprintf("tracker %s fails (%s)", t.Name, t.Reason), false
		case !pending && group != controller.AnycastGroup:
			why, pending = fmt.Sprintf("tracker %s has no result yet", t.Name), true
		}
	}
	return why, pending
}

// runTracker repeatedly runs a tracker until ctx ends, and records the results.
func (e *Eligibility) runTracker(ctx context.Context, t *tracking) {
	var results risefall.Track
	for rise, fall := 1, 1; ; rise, fall = t.settings.Rise, t.settings.Fall {
		start := time.Now()
		err := runOnce(ctx, t.settings)
		if ctx.Err() != nil {
			return
		}
		reason, passedAt := "", start
		if err != nil {
			reason, passedAt = err.Error(), time.Time{}
		}
		e.mu.Lock()
		t.passedAt = passedAt
		e.mu.Unlock()
		if results.Add(reason, time.Now(), rise, fall) {
			e.setResult(t, reason)
		}
		select {
		case <-ctx.Done():
			return
		case <-t.rerun:
		case <-time.After(t.settings.Every):
		}
	}
}

// runOnce runs the program or the check of a tracker.
func runOnce(ctx context.Context, t *settings.Tracker) error {
	if t.Check == nil {
		return runScript(ctx, t)
	}
	target := health.Target{Check: spec.CheckOf(t.Check), Place: spec.Place{To: t.Target}}
	target.Check.Timeout = t.Timeout
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	_, err := new(probe.Prober).Probe(ctx, target, 0)
	return err
}

// setResult records that a tracker has begun to fail, or to pass if reason is "".
func (e *Eligibility) setResult(t *tracking, reason string) {
	e.mu.Lock()
	old := t.state.Reason
	t.state.State, t.state.Reason = gossip.TrackerPassing, reason
	if reason != "" {
		t.state.State = gossip.TrackerFailing
	}
	e.mu.Unlock()
	e.update() // before the event, because writing the log may block
	switch {
	case reason != "":
		e.events.add(slog.LevelWarn, sink.Tracker, "tracker %s fails (%s)", t.settings.Name, reason)
	case old != "":
		e.events.add(slog.LevelInfo, sink.Tracker, "tracker %s passes again", t.settings.Name)
	}
}

// trackerStates returns the state of the trackers from the file.
func (e *Eligibility) trackerStates() []gossip.Tracker {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := make([]gossip.Tracker, len(e.tracking))
	for i, t := range e.tracking {
		out[i] = t.state
	}
	return out
}

// rerunPreferences starts the next run of the optional trackers of a group immediately.
func (e *Eligibility) rerunPreferences(group string) {
	for _, t := range e.tracking {
		if t.settings.Optional && t.settings.AppliesTo(group) {
			wakeup.Signal(t.rerun)
		}
	}
}

// confirmedPenalty is like [gossip.Trackers.Penalty], but a tracker only passes if its last run began after since and succeeded.
func (e *Eligibility) confirmedPenalty(group string, since time.Time) (sum int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.tracking {
		if t.state.Fails(group) || t.settings.AppliesTo(group) && t.passedAt.Before(since) {
			sum += t.settings.Weight
		}
	}
	return sum
}
