// Package reconcile keeps a source and the statuses of Services in the planned state, while the director on this host orders changes.
package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

const (
	minInterval      = 500 * time.Millisecond // between two passes
	pollInterval     = 2 * time.Second        // between two queries of the director
	takeoverInterval = 100 * time.Millisecond // replaces pollInterval while another host answers for the address of a Service
	retryDelay       = 5 * time.Second        // after a failed pass
	maxInterval      = 30 * time.Second       // between two passes; also how long addresses in use and rejected Services are avoided
)

// Director is the director on this host.
type Director interface {
	Source(ctx context.Context, name string) (*client.Source, error)
	ApplySource(ctx context.Context, name string, content []byte, ifVersion string) (*client.Result, error)
	ReportSource(ctx context.Context, name string, r client.SourceReport) (*client.SourceFeedback, error)
}

// Snapshot returns the objects of the cluster, or why they are unknown or outdated.
type Snapshot func() ([]plan.Service, []plan.Node, error)

// ErrListing is returned by a [Snapshot] until the first lists are complete.
var ErrListing = errors.New("waiting for the API server")

// ErrStale is returned for the status of a Service that was changed or deleted after the snapshot.
var ErrStale = errors.New("the Service has changed")

// ErrSettingsPending is the error of a loop that works with the previous settings.
var ErrSettingsPending = errors.New("its settings are not in force until all directors run it with the same ones")

// Cluster is the API server.
type Cluster interface {
	// Identify returns a value that differs between clusters.
	Identify(ctx context.Context) (string, error)
	// Watch follows the cluster until ctx ends, starting with a consistent list. It calls changed when the snapshot changes.
	Watch(ctx context.Context, s plan.Settings, changed func()) Snapshot
	SetStatus(ctx context.Context, s plan.Status) error
	Record(ctx context.Context, e plan.Event) error
}

// Loop connects a cluster to a source.
type Loop struct {
	Director Director
	Cluster  Cluster
	Source   string
	Settings plan.Settings // without Cluster
	// Connect opens and closes a TCP connection to a node.
	Connect func(context.Context, netip.AddrPort) error
	Log     *slog.Logger

	term *term  // nil while the director does not order changes
	role string // as logged last
	wake chan struct{}

	mu       sync.Mutex // guards what follows
	state    State
	cluster  string // the last result of Identify
	apiError error  // of the last call of Identify
}

// term is the time in which the director orders changes in one epoch. Nothing is carried over from an earlier term, because another
// director may have assigned addresses in between.
type term struct {
	epoch    uint64
	settings plan.Settings
	stop     context.CancelFunc
	snapshot Snapshot
	changed  atomic.Bool              // the snapshot, since the last pass
	source   *client.Source           // at the last pass
	feedback *client.SourceFeedback   // at the last pass
	due      time.Time                // of the next pass without a change
	err      error                    // of the last pass
	inUse    map[netip.Addr]time.Time // until when addresses are avoided
	awaited  []netip.Addr             // the addresses in inUse that Services have
	rejected map[plan.Object]rejection
	recorded map[plan.Event]time.Time
	port     portProbe
	kubelets kubeletProbe
	cache    plan.Cache
}

// Run returns when ctx ends. It leaves the source and the statuses as they are.
func (l *Loop) Run(ctx context.Context) {
	l.wake = make(chan struct{}, 1)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer l.endTerm()
	helpers.Go(func() { l.identify(ctx) })
	helpers.Go(func() { l.keepReporting(ctx) })
	for ctx.Err() == nil {
		start := time.Now()
		passed, err := l.step(ctx)
		if ctx.Err() == nil {
			l.finishStep(passed, err)
		}
		pause := pollInterval
		if l.term != nil && len(l.term.awaited) > 0 {
			pause = takeoverInterval
		} else if passed {
			wakeup.Sleep(ctx, minInterval-time.Since(start))
			pause = minInterval // the director checks new services at once
		}
		select {
		case <-ctx.Done():
		case <-l.wake:
		case <-time.After(pause):
		}
	}
}

func (l *Loop) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// step follows the role of the director, and runs a pass if one is needed.
func (l *Loop) step(ctx context.Context) (passed bool, err error) {
	source, feedback, err := l.query(ctx)
	if err != nil {
		l.endTerm()
		return false, err
	}
	own, apiError := l.ownSettings()
	if !source.Leader {
		l.endTerm()
		l.logRole("standing by: this director is not the leader")
		return false, apiError
	}
	settings, conflict := chooseSettings(own, source, feedback)
	if own.Cluster == "" || settings.Cluster != own.Cluster {
		l.endTerm()
		return false, cmp.Or(apiError, conflict)
	}
	if l.term == nil || l.term.epoch != source.Epoch || l.term.settings.String() != settings.String() {
		l.beginTerm(ctx, source.Epoch, settings)
	}
	t := l.term
	t.releaseAddresses(feedback)
	if !t.changed.Swap(false) && time.Now().Before(t.due) && reflect.DeepEqual(source, t.source) && reflect.DeepEqual(feedback, t.feedback) {
		return false, cmp.Or(t.err, conflict)
	}
	services, nodes, err := t.snapshot()
	if err != nil {
		t.due = time.Time{}
		return false, err
	}
	t.err = l.pass(ctx, source, feedback, services, nodes)
	t.source, t.feedback, t.due = source, feedback, time.Now().Add(maxInterval)
	if t.err != nil {
		t.due = time.Now().Add(retryDelay)
	}
	return true, cmp.Or(t.err, conflict)
}

// chooseSettings returns the settings in force, and an error if they are not own. Those that the source was written with stay until all
// directors have others, so that a failover never changes what is served.
func chooseSettings(own plan.Settings, source *client.Source, feedback *client.SourceFeedback) (plan.Settings, error) {
	recorded, ok := plan.RecordedSettings(source.Content)
	switch {
	case !ok || recorded.String() == own.String() || feedback == nil || feedback.Agreed:
		return own, nil
	case recorded.Cluster != own.Cluster:
		return recorded, fmt.Errorf("source %s belongs to another cluster, and is not changed until the kubeconfig leads to the same "+
			"cluster on all directors; a second cluster needs a source of its own", source.Name)
	}
	return recorded, fmt.Errorf("%w; source %s keeps %.300s", ErrSettingsPending, source.Name, recorded)
}

func (l *Loop) beginTerm(ctx context.Context, epoch uint64, settings plan.Settings) {
	l.endTerm()
	l.logRole("active: this director is the leader")
	t := &term{epoch: epoch, settings: settings, inUse: make(map[netip.Addr]time.Time), rejected: make(map[plan.Object]rejection)}
	ctx, t.stop = context.WithCancel(ctx)
	t.snapshot = l.Cluster.Watch(ctx, settings, func() {
		t.changed.Store(true)
		l.signal()
	})
	l.term = t
}

func (l *Loop) endTerm() {
	if l.term != nil {
		l.term.stop()
		l.term = nil
	}
}

func (l *Loop) logRole(role string) {
	if role != l.role {
		l.Log.Info(role)
	}
	l.role = role
}
