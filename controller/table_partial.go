package controller

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

// maxPartial is the maximum number of services that are read one by one. Each takes about twice as long as in a listing.
const maxPartial = 200

// maxRelistDelay limits the wait after an interrupted listing, which an operator may have requested.
const maxRelistDelay = 5 * time.Second

// rereadAfter is the time for which check results change a service without reading it again. In a mass failure, it changes several times
// per second. If another program has edited it meanwhile, the kernel's error causes a listing.
const rereadAfter = 2 * time.Second

// mayReadPartially reports whether a change of the desired state can be applied without listing the whole table. Changes of other
// programs in the remaining services are then found at the next tick, as they would be without that change.
func (t *table) mayReadPartially() bool {
	switch {
	case !t.read || t.err != nil || max(t.want.Servers(), t.specified) < largeTable: // failed servers are not in want
		return false
	case t.newFile && t.sameSpec && t.verified: // operators reload an unchanged file to have the table corrected
		return false
	case time.Since(t.compared) > 2*t.file.Director.ReconcileInterval: // constant changes must not postpone the comparison
		return false
	}
	// The shape of anycast services and the private services are only known from a listing.
	shaped := t.file.HasAnycast() || t.shape.Sum != ""
	return !shaped && len(t.private.Services) == 0 && len(t.opts.Health.Private().Services) == 0
}

// isTick reports whether a pass only looks for changes of other programs.
func (t *table) isTick() bool { return !t.outdated && !t.newFile }

// expectFile reports that a new file waits for the loop. Any goroutine may call it.
func (t *table) expectFile() { wakeup.Signal(t.fileWaits) }

// relistDue fires when an interrupted listing must be repeated.
func (t *table) relistDue() <-chan time.Time { return t.relist.C }

// yieldToChanges calls read, and reports whether a new file or check result has interrupted it. That only happens at a tick, and only if
// the change can be applied without a listing, so [table.mayReadPartially] limits the delay of repairs.
func (t *table) yieldToChanges(ctx context.Context, read func(context.Context)) (interrupted bool) {
	if !t.isTick() || !t.mayReadPartially() {
		read(ctx)
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	checked := false
	watcher.Go(func() {
		defer cancel()
		select {
		case <-t.fileWaits:
			interrupted = true
		case <-t.opts.Health.Changed():
			interrupted, checked = true, true
		case <-ctx.Done():
		}
	})
	read(ctx)
	cancel()
	watcher.Wait()
	t.outdated = checked
	return interrupted
}

// readPartially returns the table as last seen, after reading the services that must be changed or have draining servers again. ok is
// false if the whole table must be listed.
func (t *table) readPartially(ctx context.Context) (st plan.State, ok bool) {
	if t.isTick() || !t.mayReadPartially() {
		return st, false
	}
	want := t.want
	if t.outdated {
		want = t.desiredFor(t.have)
	}
	keys, now := make(map[ipvs.Key]bool), time.Now()
	ops := plan.Diff(want, t.have, t.ownership()).Ops
	for i := range ops {
		// A server that joins many services is added without reading them. If it is there already, the kernel's error causes a listing.
		joins := ops[i].Kind == plan.AddServer && len(ops) > maxPartial
		if k := ops[i].Service.Key; !joins && (t.newFile || now.Sub(t.reread[k]) >= rereadAfter) {
			keys[k] = true
		}
	}
	for k := range t.drains.requested {
		keys[k.Service] = true
	}
	for k := range t.paths {
		keys[k] = true
	}
	if len(keys) > maxPartial {
		return st, false
	}
	entries, err := t.opts.Kernel.ServicesByKey(ctx, slices.Collect(maps.Keys(keys)))
	if err != nil {
		return st, false // the listing reports the error
	}
	for k := range keys {
		t.reread[k] = now
	}
	t.drains.observe(t.paths.withOldPorts(entries))
	return withServices(t.have, keys, plan.StateOf(entries)), true
}

// withServices returns st without the services that have the given keys, plus the services in read. It does not modify st, which other
// goroutines use.
func withServices(st plan.State, keys map[ipvs.Key]bool, read plan.State) plan.State {
	if len(keys) == 0 {
		return st
	}
	out := make([]plan.Service, 0, len(st.Services)+len(read.Services))
	rest := read.Services
	for i := range st.Services {
		s := &st.Services[i]
		for len(rest) > 0 && rest[0].Key.Compare(s.Key) <= 0 {
			out, rest = append(out, rest[0]), rest[1:]
		}
		if !keys[s.Key] {
			out = append(out, *s)
		}
	}
	return plan.State{Services: append(out, rest...)}
}
