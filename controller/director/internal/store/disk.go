package store

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// stalledAfter is how long a write may take before the disk counts as stalled. A change is still waiting for it then.
	stalledAfter = replica.DefaultTimeout / 2
	diskInterval = time.Second
)

// watchDisk reports a disk that is stalled or rejects changes, until ctx ends. It never waits for the disk itself.
func (f *Follower) watchDisk(ctx context.Context) {
	tick := wakeup.NewTicker(diskInterval)
	defer tick.Stop()
	for before := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		longest := f.store.rep.Writing()
		for _, l := range f.store.sources.all() {
			longest = max(longest, l.Writing())
		}
		if since := f.store.sources.openingSince.Load(); since != nil {
			longest = max(longest, time.Since(*since))
		}
		stalled := longest >= stalledAfter
		switch {
		case stalled && !before:
			f.o.Event(slog.LevelError, "the disk of this director is stalled: a write has not ended after %s", stalledAfter)
		case before && !stalled:
			f.o.Event(slog.LevelInfo, "recovered: the disk of this director responds again")
		}
		before = stalled
		if err := gossip.Report(f.o.Node, "disk", f.diskProblems(stalled)...); err != nil {
			f.o.Log.Warn("failed to report the state of the disk", "error", err)
		}
	}
}

func (f *Follower) diskProblems(stalled bool) []problem.Problem {
	p := problem.Storage.New(problem.Details{})
	switch why := f.store.StorageError(); {
	case stalled:
		p.Text = "no change of the specification is acknowledged while the disk of " + f.o.Settings.Name + " is stalled"
		p.Cause = fmt.Sprintf("a write to its data directory has not ended after %s", stalledAfter)
		p.Fix = "repair the disk, or stop drover-director on " + f.o.Settings.Name
	case why != "":
		p.Text = CannotStore(f.o.Settings.Name, why)
	default:
		return nil
	}
	return []problem.Problem{p}
}

// recheck reports when the disk can no longer store changes, and when it can again.
func (f *Follower) recheck() {
	why := ""
	if err := f.store.rep.Recheck(); err != nil {
		why = err.Error()
	}
	f.store.mu.Lock()
	before := f.store.unstored
	f.store.unstored = why
	f.store.mu.Unlock()
	switch {
	case why == before:
		return
	case why == "":
		f.o.Event(slog.LevelInfo, "recovered: changes of the specification can be stored again")
	default:
		f.o.Event(slog.LevelError, "%s", CannotStore("this director", why))
	}
	f.o.Changed()
}
