package store

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// catchUpInterval is the delay before a failed comparison with another director is retried.
	catchUpInterval = 2 * time.Second
	// firstCatchUp limits the first attempt of a comparison. A peer drops a request that overtakes the news of this director's start.
	firstCatchUp = 300 * time.Millisecond
)

// Run applies the stored specification, and catches up with new directors, until ctx ends. It calls replaced when a new specification has
// come into force or could not be applied.
func (f *Follower) Run(ctx context.Context, replaced func(context.Context)) {
	if f.store.rep == nil {
		return
	}
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { f.followPeers(ctx) })
	others.Go(func() { f.followAcknowledged(ctx) })
	others.Go(func() { f.watchDisk(ctx) })
	others.Go(func() { f.keepAcknowledged(ctx) })
	for {
		f.ReportVersions(ctx)
		select {
		case <-ctx.Done():
			return
		case e := <-f.restated:
			_ = f.store.rep.Restated(replica.Version(e.Version), replica.Version(e.Change)) // recheck reports a failing disk
		case <-f.store.sources.updated:
			f.store.sources.adopt()
			if f.store.sources.unapplied.Swap(false) {
				replaced(ctx)
			} else {
				f.o.Changed() // such as the acknowledged version
			}
		case <-f.store.rep.Changed():
			if err := f.store.adopt(); err != nil {
				f.o.Event(slog.LevelError, "version %v is stored, but cannot be applied: %v", f.store.rep.Log().Version(), err)
			}
			f.store.mu.Lock()
			close(f.store.stored)
			f.store.stored = make(chan struct{})
			f.store.mu.Unlock()
			replaced(ctx) // first, so that a lease for which this version qualifies does not cover the VIPs of an older one
		}
	}
}

// followPeers catches up with other directors until ctx ends. It may wait for them for seconds.
func (f *Follower) followPeers(ctx context.Context) {
	seen := make(map[string]uint64) // by name: the start of a director with which this one has caught up
	again := wakeup.NewTicker(catchUpInterval)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.peersChanged:
			f.catchUp(ctx, seen)
		case <-again.C:
			f.recheck()
			f.storeIdentity()
			if l := f.store.rep.Log(); l.HasGap() || l.Acked().Less(l.Version()) { // announcements can be seconds late after a partition
				clear(seen)
			}
			f.catchUp(ctx, seen)
			f.resumeOlder(ctx)
		}
	}
}

// ReportVersions reports the versions stored here to the election.
func (f *Follower) ReportVersions(ctx context.Context) {
	if f.store.rep == nil {
		return
	}
	l := f.store.rep.Log()
	head, _ := l.Head()
	// These calls only fail when the election has ended.
	_ = f.store.reportAcked(ctx, l.Acked())
	_ = f.o.Election.SetStoredChange(ctx, election.Version(head.Version), election.Version(head.Change))
	_ = f.o.Election.SetUsedEpoch(ctx, f.store.Epoch())
}

// catchUp compares the specification with directors that are new, did not respond before, or have a newer one.
func (f *Follower) catchUp(ctx context.Context, seen map[string]uint64) {
	others := f.o.Peers.Others()
	for _, name := range f.o.Peers.Live() {
		x, _ := f.o.Node.Member(name)
		if seen[name] == x.Start && !f.lacks(others[name].Spec.Version) || f.o.Peers.SameCluster(name) != nil {
			continue
		}
		err := f.catchUpWithin(ctx, name, firstCatchUp)
		if errors.Is(err, context.DeadlineExceeded) {
			err = f.catchUpWithin(ctx, name, catchUpInterval)
		}
		if err == nil {
			seen[name] = x.Start
		} else if ctx.Err() == nil {
			f.o.Log.Warn("failed to compare the specification with another director, retrying", "peer", name, "error", err)
		}
	}
	f.store.sources.catchUp(ctx, f.o.Peers.SourceHolders())
	for name := range seen {
		if x, ok := f.o.Node.Member(name); !ok || x.State != cluster.Alive {
			delete(seen, name)
		}
	}
}

func (f *Follower) catchUpWithin(ctx context.Context, peer string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return f.store.rep.CatchUp(ctx, peer)
}

// lacks reports whether another director has a newer version in force than any that is stored here. It was ordered while this director was
// stopped or partitioned, which this director may not have noticed.
func (f *Follower) lacks(version string) bool {
	return f.store.rep.Log().Version().Less(VersionOf(version))
}

// Acknowledge signals that other directors have announced changes. It does not wait for the disk.
func (f *Follower) Acknowledge() { wakeup.Signal(f.peersAcked) }

// followAcknowledged learns from the other directors which version has been acknowledged, until ctx ends.
func (f *Follower) followAcknowledged(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.peersAcked:
		}
		for r, d := range f.o.Peers.Announcements {
			if v := VersionOf(d.Spec.Acked); f.store.rep.Log().Acked().Less(v) && f.o.Peers.SameCluster(r.Node) == nil {
				f.store.rep.Acknowledged(v)
			}
		}
		wakeup.Signal(f.peersChanged)
	}
}

// AbandonLost allows this director, which was forced to become active, to order changes on top of its own version, even if it lacks
// acknowledged ones.
func (f *Follower) AbandonLost(_ context.Context, r election.RoleChange) {
	if f.store.rep != nil && r.Group == f.o.Group {
		f.store.rep.GiveUp(r.Epoch)
		wakeup.Signal(f.activated)
	}
}

// keepAcknowledged acknowledges the newest change whenever this director is active, until ctx ends: after a takeover, and after a change
// whose outcome is unknown. The VIPs that a change places are not served before that.
func (f *Follower) keepAcknowledged(ctx context.Context) {
	var last uint64 // the epoch of the previous attempt
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.activated:
		case <-time.After(catchUpInterval / 2):
		}
		epoch, limit := f.o.ActiveEpoch(f.o.Group), catchUpInterval/2 // other changes wait for a retry
		first := epoch != 0 && epoch != last
		if first {
			last, limit = epoch, replica.DefaultTimeout
			if err := f.store.RecordFile(ctx, epoch, false); err != nil {
				f.o.Event(slog.LevelWarn, "%v", err)
			}
		}
		if epoch == 0 || f.store.rep.Settled(epoch) {
			continue
		}
		if st, err := f.o.Election.Status(ctx, f.o.Group); err == nil && st.Change != (election.Version{}) {
			// This director may have been elected without the last restatement. Activate reports a failing disk.
			_ = f.store.rep.Restated(replica.Version(st.Acked), replica.Version(st.Change))
		}
		attempt, cancel := context.WithTimeout(ctx, limit)
		res, err := f.store.rep.Activate(attempt, epoch)
		if failed := err != nil && ctx.Err() == nil; failed && first && f.store.orders(epoch) {
			f.o.Event(slog.LevelWarn, "the latest change (%v) is not confirmed in the new epoch yet: %v", res.Version, err)
		}
		cancel()
	}
}
