// Package rolehook runs the programs that act on the role of a director.
//
// A role is a state, not a message, so there is no queue: whenever a hook is idle and the role differs from the one that it last received,
// it runs with the current role.
package rolehook

import (
	"cmp"
	"context"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Options are the dependencies of a [Runner].
type Options struct {
	Groups []string
	Hooks  []notifyconf.Hook // until [Runner.Set] replaces them
	// Await is [director.RoleWatch.Await].
	Await func(ctx context.Context, group string, accept func(director.RoleState) bool) (director.RoleState, bool)
	// Stopping reports whether a graceful shutdown has begun.
	Stopping func() bool
	// KeepsVIPs reports whether the VIPs stay on this host after a shutdown, so that the role does not end.
	KeepsVIPs func() bool
	// Environment has the variables that describe the director.
	Environment []string
	// Report is called when a hook fails, and when it succeeds again.
	Report func(level slog.Level, group, text string)
}

// Runner runs role hooks. Its methods may be called from any goroutine.
type Runner struct {
	o        Options
	replaced chan struct{} // capacity 1

	mu      sync.Mutex // guards what follows
	hooks   []notifyconf.Hook
	workers map[workerID]*worker // including retired ones whose program may still run
}

type workerID struct{ hook, group string }

// New returns a runner that starts no hook before it runs.
func New(o Options) *Runner {
	r := &Runner{o: o, replaced: make(chan struct{}, 1), workers: make(map[workerID]*worker)}
	r.Set(o.Hooks)
	return r
}

// Set replaces the hooks. A new or changed hook runs with the current role, once the program of its predecessor has ended.
func (r *Runner) Set(hooks []notifyconf.Hook) {
	r.mu.Lock()
	r.hooks = hooks
	r.mu.Unlock()
	wakeup.Signal(r.replaced)
}

// Run runs the hooks until ctx ends, which must be after the director has released its groups. Hooks that have not received that yet then
// run a last time; see [stopTimeout].
func (r *Runner) Run(ctx context.Context) {
	var all sync.WaitGroup
	for {
		select {
		case <-r.replaced:
			r.startWorkers(ctx, &all)
		case <-ctx.Done():
			all.Wait()
			return
		}
	}
}

// startWorkers makes the workers match the hooks.
func (r *Runner) startWorkers(ctx context.Context, all *sync.WaitGroup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	wanted := make(map[workerID]*notifyconf.Hook)
	for i := range r.hooks {
		for _, g := range r.o.Groups {
			if h := &r.hooks[i]; len(h.Groups) == 0 || slices.Contains(h.Groups, g) {
				wanted[workerID{h.Name, g}] = h
			}
		}
	}
	for id, w := range r.workers {
		if !reflect.DeepEqual(wanted[id], w.hook) {
			w.retire(errRetired)
		}
		select {
		case <-w.done:
			delete(r.workers, id)
		default:
		}
	}
	for id, h := range wanted {
		old := r.workers[id]
		if old != nil && !old.retired() {
			continue
		}
		w := newWorker(ctx, &r.o, h, id.group)
		r.workers[id] = w
		all.Go(func() {
			if old != nil {
				<-old.done
			}
			w.run(ctx)
		})
	}
}

// Status returns the state of the hooks, sorted by name and group.
func (r *Runner) Status() []admin.Hook {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []admin.Hook
	for _, w := range r.workers {
		if !w.retired() {
			out = append(out, w.snapshot())
		}
	}
	slices.SortFunc(out, func(a, b admin.Hook) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Group, b.Group))
	})
	return out
}
