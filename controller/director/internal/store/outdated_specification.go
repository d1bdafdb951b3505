package store

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/replica"
)

// outdatedDelay is how long voters must reject all directors before an operator is asked to decide.
const outdatedDelay = 10 * time.Second

// resumeOlder continues without an acknowledged change that all directors have lost, for example because all of them were restored from
// older snapshots. In that case, voters reject every director. This director first asks each other one for the change. If one of them
// cannot be reached, only an operator can decide. resumeOlder is called every catchUpInterval.
func (f *Follower) resumeOlder(ctx context.Context) {
	group := f.o.Group
	st, err := f.o.Election.Status(ctx, group)
	if err != nil {
		return
	}
	lacks := replica.Version(st.Lacks)
	if lacks == (replica.Version{}) || lacks != f.lackingVersion {
		f.lackingVersion, f.lackingSince = lacks, time.Now()
		f.setOutdated("")
		return
	}
	reached := make(map[string]bool)
	for _, name := range f.o.Peers.Live() {
		reached[name] = f.catchUpWithin(ctx, name, catchUpInterval) == nil
	}
	if !f.store.rep.Log().Version().Less(lacks) {
		return // another director had the change
	}
	var missing []string
	for _, name := range f.o.Peers.All() {
		if !reached[name] {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		if time.Since(f.lackingSince) < outdatedDelay { // the missing directors may still be starting
			return
		}
		f.setOutdated(fmt.Sprintf("no director can become active: version %v of the specification was acknowledged, %s has %v, "+
			"and %s cannot be asked for it; start %[4]s, or continue without that change: drover promote --force %[2]s",
			lacks, f.o.Settings.Name, f.store.rep.Log().Version(), strings.Join(missing, " and ")))
		return
	}
	f.setOutdated("")
	go func() {
		ctx, cancel := context.WithTimeout(ctx, SettleTimeout)
		defer cancel()
		if f.o.Election.Promote(ctx, group, true) != nil || !f.awaitActive(ctx) {
			return // another director was faster, or the next call retries
		}
		now, _ := f.o.Role()
		f.o.Event(slog.LevelWarn, "no director has version %v of the specification, which was acknowledged: continuing with version %v",
			lacks, f.store.rep.Log().Version())
		f.AbandonLost(ctx, now)
	}()
}

// setOutdated records and reports the reason why no director can become active without an operator; "" if one can.
func (f *Follower) setOutdated(why string) {
	f.store.mu.Lock()
	before := f.store.outdated
	f.store.outdated = why
	f.store.mu.Unlock()
	if why == before {
		return
	}
	if why != "" {
		f.o.Event(slog.LevelError, "%s", why)
	}
	f.o.Changed()
}

// awaitActive waits until this director is active with a majority, and reports whether it is.
func (f *Follower) awaitActive(ctx context.Context) bool {
	for {
		now, changed := f.o.Role()
		if now.Role == election.Active && !now.Alone {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
