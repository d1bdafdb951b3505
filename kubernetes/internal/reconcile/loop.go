// Package reconcile keeps a source and the statuses of Services in the planned state, while the director on this host orders changes.
package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

const (
	minInterval  = time.Second      // between two passes
	pollInterval = 2 * time.Second  // between two queries of the director
	retryDelay   = 5 * time.Second  // after a failed pass
	maxInterval  = 30 * time.Second // between two passes; also how long an address that another host uses is avoided
)

// Director is the director on this host.
type Director interface {
	Source(ctx context.Context, name string) (*client.Source, error)
	ApplySource(ctx context.Context, name string, content []byte, ifVersion string) (*client.Result, error)
}

// Snapshot returns the objects of the cluster. ok is false until both lists are complete.
type Snapshot func() (services []plan.Service, nodes []plan.Node, ok bool)

// ErrStale is returned for the status of a Service that was changed or deleted after the snapshot.
var ErrStale = errors.New("the Service has changed")

// Cluster is the API server.
type Cluster interface {
	// Watch follows the cluster until ctx ends, starting with a consistent list. It calls changed when the snapshot changes.
	Watch(ctx context.Context, changed func()) Snapshot
	SetStatus(ctx context.Context, s plan.Status) error
	Record(ctx context.Context, e plan.Event) error
}

// Loop connects a cluster to a source.
type Loop struct {
	Director   Director
	Cluster    Cluster
	Source     string
	HealthPort int
	Log        *slog.Logger

	term    *term  // nil while the director does not order changes
	role    string // as logged last
	failure string // as logged last
}

// term is the time in which the director orders changes in one epoch. Nothing is carried over from an earlier term, because another
// director may have assigned addresses in between.
type term struct {
	epoch    uint64
	stop     context.CancelFunc
	snapshot Snapshot
	changed  atomic.Bool              // the snapshot, since the last pass
	source   *client.Source           // at the last pass
	due      time.Time                // of the next pass without a change
	err      error                    // of the last pass
	inUse    map[netip.Addr]time.Time // until when addresses are avoided
	recorded map[plan.Event]time.Time
}

// Run returns when ctx ends. It leaves the source and the statuses as they are.
func (l *Loop) Run(ctx context.Context) {
	wake := make(chan struct{}, 1)
	defer l.endTerm()
	for ctx.Err() == nil {
		start := time.Now()
		passed, err := l.step(ctx, wake)
		if ctx.Err() == nil {
			l.logFailure(err)
		}
		if passed {
			select {
			case <-ctx.Done():
			case <-time.After(minInterval - time.Since(start)):
			}
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(pollInterval):
		}
	}
}

// step follows the role of the director, and runs a pass if one is needed.
func (l *Loop) step(ctx context.Context, wake chan<- struct{}) (passed bool, err error) {
	source, err := l.Director.Source(ctx, l.Source)
	if err != nil {
		l.endTerm()
		return false, fmt.Errorf("failed to read source %q from the director: %w", l.Source, err)
	}
	if !source.Leader {
		l.endTerm()
		l.logRole("standing by: this director does not order changes")
		return false, nil
	}
	if l.term == nil || l.term.epoch != source.Epoch {
		l.beginTerm(ctx, source.Epoch, wake)
	}
	t := l.term
	if !t.changed.Swap(false) && time.Now().Before(t.due) && reflect.DeepEqual(source, t.source) {
		return false, t.err
	}
	services, nodes, ok := t.snapshot()
	if !ok {
		return false, nil
	}
	t.err = l.pass(ctx, source, services, nodes)
	t.source, t.due = source, time.Now().Add(maxInterval)
	if t.err != nil {
		t.due = time.Now().Add(retryDelay)
	}
	return true, t.err
}

func (l *Loop) beginTerm(ctx context.Context, epoch uint64, wake chan<- struct{}) {
	l.endTerm()
	l.logRole("active: this director orders changes")
	t := &term{epoch: epoch, inUse: make(map[netip.Addr]time.Time), recorded: make(map[plan.Event]time.Time)}
	ctx, t.stop = context.WithCancel(ctx)
	t.snapshot = l.Cluster.Watch(ctx, func() {
		t.changed.Store(true)
		select {
		case wake <- struct{}{}:
		default:
		}
	})
	l.term = t
}

func (l *Loop) endTerm() {
	if l.term != nil {
		l.term.stop()
		l.term = nil
	}
}

// pass writes the source, and only then the statuses, so that no status has an address that the director has not accepted.
func (l *Loop) pass(ctx context.Context, s *client.Source, services []plan.Service, nodes []plan.Node) error {
	t := l.term
	maps.DeleteFunc(t.inUse, func(_ netip.Addr, until time.Time) bool { return time.Now().After(until) })
	in := &plan.Input{Services: services, Nodes: nodes, Content: s.Content, Ranges: s.Addresses, Reserved: s.Reserved, Skipped: s.Skipped,
		Directors: s.Directors, Networks: s.Networks, HealthPort: l.HealthPort}
	for {
		in.InUse = slices.Collect(maps.Keys(t.inUse))
		p := plan.Make(in)
		err := l.writeSource(ctx, s, p.Content)
		if err == nil {
			return l.publish(ctx, p)
		}
		if !l.avoidAddresses(err) {
			return errors.Join(err, l.publish(ctx, unapplied(p, err)))
		}
	}
}

func (l *Loop) writeSource(ctx context.Context, s *client.Source, content string) error {
	if content == s.Content {
		return nil
	}
	result, err := l.Director.ApplySource(ctx, l.Source, []byte(content), s.Version)
	if err != nil {
		return fmt.Errorf("failed to write source %q: %w", l.Source, err)
	}
	if result.Changed {
		l.Log.Info("source written", "source", l.Source, "version", result.Version)
	}
	return nil
}

// avoidAddresses records the addresses that other hosts use according to an error, and reports whether one of them is new.
func (l *Loop) avoidAddresses(err error) (added bool) {
	rejection, ok := errors.AsType[*client.Error](err)
	if !ok {
		return false
	}
	for _, a := range rejection.AddressesInUse {
		_, known := l.term.inUse[a]
		l.term.inUse[a], added = time.Now().Add(maxInterval), added || !known
	}
	return added
}

// unapplied returns the events of a plan whose source was not written: Services that wait for it get the error, and nothing is confirmed.
func unapplied(p plan.Plan, err error) plan.Plan {
	out := plan.Plan{Events: slices.DeleteFunc(p.Events, func(e plan.Event) bool { return e.Reason == plan.Ensured })}
	for _, s := range p.Statuses {
		out.Events = append(out.Events, plan.Event{Object: s.Object, Reason: plan.SyncFailed, Message: err.Error()})
	}
	return out
}

func (l *Loop) logRole(role string) {
	if role != l.role {
		l.Log.Info(role)
	}
	l.role = role
}

func (l *Loop) logFailure(err error) {
	switch {
	case err == nil && l.failure != "":
		l.Log.Info("recovered")
		l.failure = ""
	case err != nil && err.Error() != l.failure:
		l.Log.Warn("failed to reconcile; retrying", "error", err)
		l.failure = err.Error()
	}
}
