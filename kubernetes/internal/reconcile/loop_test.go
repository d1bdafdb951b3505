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
	return &client.Result{Changed: true}, nil
}

func (w *world) Watch(context.Context, func()) Snapshot {
	w.change(func() { w.actions = append(w.actions, "watch") })
	return func() ([]plan.Service, []plan.Node, bool) {
		w.mu.Lock()
		defer w.mu.Unlock()
		return []plan.Service{w.service}, []plan.Node{{Selected: true, Internal: []netip.Addr{netip.MustParseAddr("10.0.0.11")}}}, w.synced
	}
}

func (w *world) SetStatus(ctx context.Context, s plan.Status) error {
	hangs := false
	if w.change(func() { hangs = w.hangs }); hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	w.change(func() { w.service.Status, w.actions = s.Addresses, append(w.actions, "status") })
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
		"no status without the source": {{func(w *world) { w.applyErr = client.ErrOutcomeUnknown }, "watch " + plan.SyncFailed},
			{repair, served}},
		"another host has the address": {{func(w *world) { w.applyErr = inUse }, "watch source " + plan.SyncFailed}, {repair, served}},
		"the API server hangs": {{func(w *world) { w.hangs = true }, "watch source " + plan.SyncFailed},
			{repair, "status " + plan.Ensured}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &world{synced: true,
					source: client.Source{Version: "none", Leader: true, Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.128/32")},
						Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}},
					service: plan.Service{Managed: true, Families: []plan.Family{plan.IPv4}, Ports: []plan.Port{{Protocol: "TCP", Number: 80}}}}
				for i, s := range steps {
					w.change(func() { w.actions = nil; s.change(w) })
					if i == 0 {
						go (&Loop{Director: w, Cluster: w, Log: slog.New(slog.DiscardHandler)}).Run(t.Context())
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
