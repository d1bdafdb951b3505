package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

// world is a director with one address, and a cluster with one Service. It has the faults that a real cluster cannot be made to show at
// the right moment.
type world struct {
	mu       sync.Mutex // guards everything below
	source   client.Source
	service  plan.Service
	synced   bool
	applyErr error
	hangs    bool // the API server
	cluster  string
	feedback client.SourceFeedback
	problem  string // as reported last
	more     []plan.Service
	actions  []string
}

func (w *world) Source(context.Context, string) (*client.Source, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return new(w.source), nil
}

func (w *world) ApplySource(_ context.Context, _ string, content []byte, version string) (*client.Result, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if version != w.source.Version {
		return nil, errors.New("another version is in force")
	}
	if w.applyErr != nil && strings.Contains(string(content), "10.0.0.128") {
		return nil, w.applyErr
	}
	w.source.Content, w.source.Version, w.actions = string(content), version+"+", append(w.actions, "source")
	return &client.Result{Changed: true, Version: w.source.Version}, nil
}

func (w *world) ReportSource(_ context.Context, _ string, r client.SourceReport) (*client.SourceFeedback, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := w.feedback
	if e, ok := errors.AsType[*client.Error](w.applyErr); ok && len(r.Probe) > 0 {
		out.InUse = e.AddressesInUse
	}
	w.problem = r.Problem
	return &out, nil
}

func (w *world) Identify(context.Context) (id string, _ error) {
	w.change(func() { id = w.cluster })
	return id, nil
}

func (w *world) Watch(_ context.Context, s plan.Settings, _ func()) Snapshot {
	w.change(func() { w.actions = append(w.actions, "watch") })
	return func() ([]plan.Service, []plan.Node, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.synced {
			return nil, nil, ErrListing
		}
		services := append([]plan.Service{w.service}, w.more...)
		services[0].Managed = s.Default
		return services, []plan.Node{{Selected: true, Internal: []netip.Addr{netip.MustParseAddr("10.0.0.11")}}}, nil
	}
}

func (w *world) SetStatus(ctx context.Context, s plan.Status) error {
	hangs := false
	if w.change(func() { hangs = w.hangs }); hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	w.change(func() {
		service := &w.service
		if i := slices.IndexFunc(w.more, func(x plan.Service) bool { return x.Object == s.Object }); i >= 0 {
			service = &w.more[i]
		}
		service.Status, w.actions = s.Addresses, append(w.actions, "status")
	})
	return nil
}

func (w *world) Record(_ context.Context, e plan.Event) error {
	w.change(func() { w.actions = append(w.actions, e.Reason) })
	return nil
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func newWorld() *world {
	return &world{synced: true, cluster: "a",
		source: client.Source{Version: "none", Leader: true, Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.128/32")},
			Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}},
		service: plan.Service{Families: []plan.Family{plan.IPv4}, Ports: []plan.Port{{Protocol: "TCP", Number: 80}}}}
}

// run runs a loop for some time.
func (w *world) run(t *testing.T, s plan.Settings, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	(&Loop{Director: w, Cluster: w, Settings: s, Log: slog.New(slog.DiscardHandler)}).Run(ctx)
}

func TestFailoverKeepsSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.run(t, plan.Settings{Default: true}, time.Minute)
		before := w.source.Content
		w.run(t, plan.Settings{}, time.Minute)
		if w.source.Content != before || !strings.Contains(w.problem, "not in force") {
			t.Errorf("with other settings: problem %q, source %s", w.problem, w.source.Content)
		}
		w.cluster, w.service.Ports = "b", nil
		w.run(t, plan.Settings{Default: true}, time.Minute)
		if w.source.Content != before || !strings.Contains(w.problem, "another cluster") {
			t.Errorf("with another cluster: problem %q, source %s", w.problem, w.source.Content)
		}
		w.feedback.Agreed = true
		w.run(t, plan.Settings{}, time.Minute)
		if strings.Contains(w.source.Content, "10.0.0.128") || w.problem != "" {
			t.Errorf("once all directors agree: problem %q, source %s", w.problem, w.source.Content)
		}
	})
}

func TestTakeoverFollowsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.service.Status = []netip.Addr{netip.MustParseAddr("10.0.0.128")}
		w.applyErr = &client.Error{AddressesInUse: w.service.Status}
		time.AfterFunc(70*time.Second, func() { w.change(func() { w.applyErr = nil }) })
		w.run(t, plan.Settings{Default: true}, 70*time.Second+2*takeoverInterval)
		if !strings.Contains(w.source.Content, "10.0.0.128") || slices.Contains(w.actions, "status") {
			t.Errorf("actions %v, source %s", w.actions, w.source.Content)
		}
	})
}

func TestEventsYieldToAChange(t *testing.T) {
	w, events := newWorld(), make([]plan.Event, 3*maxWriters)
	for i := range events {
		events[i] = plan.Event{Reason: plan.Ensured, Message: fmt.Sprint(i)}
	}
	l := &Loop{Cluster: w, Log: slog.New(slog.DiscardHandler), term: new(term)}
	for _, pass := range []struct {
		name    string
		changed bool
		written int
	}{
		{"a change waits", true, maxWriters},
		{"the next pass", false, len(events)},
	} {
		l.term.changed.Store(pass.changed)
		if err := l.record(t.Context(), events); err != nil || len(w.actions) != pass.written {
			t.Errorf("%s: %d events are written, %v", pass.name, len(w.actions), err)
		}
	}
}

func TestRejectedServiceAffectsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.source.Addresses, w.applyErr = []netip.Prefix{netip.MustParsePrefix("10.0.0.128/28")}, &client.Error{Status: 400}
		for i := range 7 {
			s := w.service
			s.Name, s.Managed = fmt.Sprint("s", i), true
			w.more = append(w.more, s)
		}
		w.service.LoadBalancerIP = "10.0.0.128"
		w.run(t, plan.Settings{Default: true}, time.Second)
		if slices.ContainsFunc(w.more, func(s plan.Service) bool { return s.Status == nil }) || w.service.Status != nil {
			t.Errorf("the rejected Service has %v, the others are %v", w.service.Status, w.more)
		}
		if n := strings.Count(fmt.Sprint(w.actions), plan.SyncFailed); n != 1 {
			t.Errorf("%d warnings in %v, want 1", n, w.actions)
		}
	})
}

func TestProbePort(t *testing.T) {
	replies := map[uint16]error{1: nil, 2: syscall.ECONNREFUSED, 3: context.DeadlineExceeded}
	for _, x := range []struct {
		name  string
		ports []uint16
		open  bool
		want  plan.PortState
	}{
		{"one node accepts", []uint16{2, 1, 3}, false, plan.PortOpen},
		{"all live nodes refuse", []uint16{2, 3}, false, plan.PortClosed},
		{"a node joins while the others are slow", []uint16{2, 3}, true, plan.PortUnknown},
		{"all nodes close it", []uint16{2, 2}, true, plan.PortClosed},
		{"a firewall drops the packets", []uint16{3, 3}, false, plan.PortUnknown},
	} {
		var targets []netip.AddrPort
		for _, p := range x.ports {
			targets = append(targets, netip.AddrPortFrom(netip.Addr{}, p))
		}
		connect := func(_ context.Context, to netip.AddrPort) error { return replies[to.Port()] }
		if got := probePort(t.Context(), connect, targets, x.open); got != x.want {
			t.Errorf("%s: got %d, want %d", x.name, got, x.want)
		}
	}
}

func TestLoop(t *testing.T) {
	type step struct {
		change func(*world)
		want   string // the actions in the next two minutes
	}
	const served = "source status " + plan.Ensured
	inUse := &client.Error{AddressesInUse: []netip.Addr{netip.MustParseAddr("10.0.0.128")}}
	repair := func(w *world) { w.applyErr, w.hangs, w.synced, w.source.Leader = nil, false, true, true }
	for name, steps := range map[string][]step{
		"a standby does nothing":   {{func(w *world) { w.source.Leader = false }, ""}, {repair, "watch " + served}, {repair, ""}},
		"no write before the sync": {{func(w *world) { w.synced = false }, "watch"}, {repair, served}},
		"new informers in a new epoch": {{repair, "watch " + served},
			{func(w *world) { w.source.Epoch, w.synced, w.source.Content = 7, false, "" }, "watch"}, {repair, "source " + plan.Ensured}},
		"events follow the checks": {{repair, "watch " + served},
			{func(w *world) {
				w.feedback.Outages = map[string]client.SourceOutage{"..tcp-80": {Code: client.OutageFailing}}
			}, plan.Unavailable},
			{func(w *world) { w.feedback.Outages = nil }, plan.Ensured}},
		"no status without the source": {{func(w *world) { w.applyErr = client.ErrOutcomeUnknown }, "watch " + plan.SyncFailed},
			{repair, served}},
		"another host has the address": {{func(w *world) { w.applyErr = inUse }, "watch source " + plan.SyncFailed}, {repair, served}},
		"the API server hangs": {{func(w *world) { w.hangs = true }, "watch source " + plan.SyncFailed},
			{repair, "status " + plan.Ensured}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld()
				for i, s := range steps {
					w.change(func() { w.actions = nil; s.change(w) })
					if i == 0 {
						go w.run(t, plan.Settings{Default: true}, time.Hour)
					}
					time.Sleep(2*time.Minute + time.Millisecond)
					var got []string
					if w.change(func() { got = slices.Clone(w.actions) }); fmt.Sprint(got) != "["+s.want+"]" {
						t.Errorf("step %d: got %v, want [%s]", i, got, s.want)
					}
				}
			})
		})
	}
}
