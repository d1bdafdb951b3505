package tracker

import (
	"context"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

const (
	// activationPoll is how often a tracker for the active director checks the role.
	activationPoll = 100 * time.Millisecond
	// startingPause limits the pause between two runs while the program of such a tracker is starting.
	startingPause = 250 * time.Millisecond
)

// runWhileActive runs a tracker while this director is active for any of its groups, until ctx ends. A failure outlasts the role by
// [Options].Hold, so that the group does not return at once.
func (s *Set) runWhileActive(ctx context.Context, t *tracking) {
	for ended := time.Now(); ; ended = time.Now() {
		group, epoch := s.activationFor(t)
		for epoch == 0 {
			s.setPhase(t, gossip.TrackerIdle, time.Since(ended) < s.o.Hold)
			select {
			case <-ctx.Done():
				return
			case <-time.After(activationPoll):
			}
			group, epoch = s.activationFor(t)
		}
		s.setPhase(t, gossip.TrackerStarting, false)
		s.runActivation(ctx, t, func() bool { return s.o.Activation(group) == epoch })
		if ctx.Err() != nil {
			return
		}
	}
}

// runActivation runs a tracker until ctx ends, or lasts returns false.
func (s *Set) runActivation(ctx context.Context, t *tracking, lasts func() bool) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cancel()
		s.runTracker(ctx, t, time.Now().Add(t.settings.StartTime), lasts)
	}()
	for ctx.Err() == nil && lasts() {
		select {
		case <-ctx.Done():
		case <-time.After(activationPoll):
		}
	}
	cancel()
	<-done
}

// activationFor returns the first group of a tracker that this director serves; epoch is 0 if there is none.
func (s *Set) activationFor(t *tracking) (group string, epoch uint64) {
	for _, g := range s.o.Groups {
		if n := s.o.Activation(g); n != 0 && t.settings.AppliesTo(g) {
			return g, n
		}
	}
	return "", 0
}

// setPhase makes a tracker count as passing without a result, unless it fails and keepFailure is set.
func (s *Set) setPhase(t *tracking, phase gossip.TrackerPhase, keepFailure bool) {
	s.mu.Lock()
	changed := t.state.Phase != phase && (!keepFailure || t.state.State != gossip.TrackerFailing)
	if changed {
		t.state.State, t.state.Phase = gossip.TrackerPassing, phase
	}
	s.mu.Unlock()
	if changed {
		s.o.Changed()
	}
}
