package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

const (
	maxWriters = 8 // concurrent requests to the API server
	// statusTimeout and eventTimeout limit all writes of that kind in a pass. A later pass continues with the rest.
	statusTimeout = 15 * time.Second
	eventTimeout  = 5 * time.Second
	// repeatWarnings is shorter than the hour after which Kubernetes deletes an Event.
	repeatWarnings = 10 * time.Minute
)

// errPostponed means that an event is left to the pass for a change of the cluster, so that it does not delay that change.
var errPostponed = errors.New("postponed")

// publish writes the statuses and events of a plan.
func (l *Loop) publish(ctx context.Context, p plan.Plan) error {
	var first error
	for i, err := range writeAll(ctx, statusTimeout, p.Statuses, l.Cluster.SetStatus) {
		s := p.Statuses[i]
		if err == nil {
			l.Log.Info("status written", "service", s.Object.String(), "addresses", s.Addresses)
			continue
		}
		p.Events = slices.DeleteFunc(p.Events, func(e plan.Event) bool { return e.Object == s.Object && e.Confirms() })
		if !errors.Is(err, ErrStale) { // otherwise the change causes another pass
			err = fmt.Errorf("failed to write the status of Service %s: %w", s.Object, err)
			first = cmp.Or(first, err)
			p.Events = append(p.Events, plan.Event{Object: s.Object, Reason: plan.SyncFailed, Message: err.Error()})
		}
	}
	return cmp.Or(first, l.record(ctx, p.Events))
}

// record writes the events that are new, and repeats warnings that still apply.
func (l *Loop) record(ctx context.Context, events []plan.Event) (first error) {
	recorded := make(map[plan.Event]time.Time)
	var due []plan.Event
	for _, e := range events {
		at, known := l.term.recorded[e]
		if known && (e.Confirms() || time.Since(at) < repeatWarnings) {
			recorded[e] = at
		} else {
			due = append(due, e)
		}
	}
	var started atomic.Int64
	write := func(ctx context.Context, e plan.Event) error {
		if started.Add(1) > maxWriters && l.term.changed.Load() { // after a takeover, every Service gets an event
			return errPostponed
		}
		return l.Cluster.Record(ctx, e)
	}
	for i, err := range writeAll(ctx, eventTimeout, due, write) {
		e := due[i]
		if errors.Is(err, errPostponed) {
			continue
		}
		if err != nil {
			first = cmp.Or(first, fmt.Errorf("failed to record the event %q of %s: %w", e.Message, e.Object, err))
			continue
		}
		recorded[e] = time.Now()
		if !e.Confirms() {
			l.Log.Warn(e.Message, slog.String("kind", e.Object.Kind), slog.String("name", e.Object.String()))
		}
	}
	l.term.recorded = recorded
	return first
}

// writeAll writes items concurrently, and returns the error of each.
func writeAll[T any](ctx context.Context, timeout time.Duration, items []T, write func(context.Context, T) error) []error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	errs, slots := make([]error, len(items)), make(chan struct{}, maxWriters)
	var writers sync.WaitGroup
	for i, item := range items {
		slots <- struct{}{}
		writers.Go(func() {
			errs[i] = write(ctx, item)
			<-slots
		})
	}
	writers.Wait()
	return errs
}
