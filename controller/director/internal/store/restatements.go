package store

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
)

// restoreTimeout limits the attempts to restore a displaced change.
const restoreTimeout = time.Minute

// displaced reports whether the newest entry of now only restates an ancestor of the newest change of before, which was acknowledged.
// Directors of earlier releases restate without a lease, too, even if they have missed changes.
func displaced(before, now replica.Log) bool {
	was, _ := before.Head()
	is, _ := now.Head()
	return is.Version != is.Change && is.Change != was.Change && before.Outcome(is.Change) == replica.Committed
}

// restoreDisplaced applies the newest change of before again, through the active director, unless now gets another change first.
func (f *Follower) restoreDisplaced(ctx context.Context, before, now replica.Log) {
	was, _ := before.Head()
	is, _ := now.Head()
	c := admin.Change{Content: string(was.Content), IfVersion: is.Change.String(), Force: true, AllowOutage: true, Who: "drover-director",
		What: fmt.Sprintf("restore version %v, which a takeover has discarded", was.Change)}
	for end := time.Now().Add(restoreTimeout); f.store.rep.Log().CheckBase(is.Change) == nil; {
		err := f.o.Submit(ctx, c)
		if err == nil {
			return
		}
		if time.Now().After(end) {
			f.o.Event(slog.LevelError, "failed to %s; run drover rollback --force %v: %v", c.What, was.Change, err)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(catchUpInterval / 8):
		}
	}
}
