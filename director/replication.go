package director

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/internal/config/history"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// catchUpInterval is the delay before a failed comparison with another director is retried.
	catchUpInterval = 2 * time.Second
	// firstCatchUp limits the first attempt of a comparison. A peer drops a request that overtakes the news of this director's start.
	firstCatchUp = 300 * time.Millisecond
)

// openStored reads the replicated specification, or the edits of a standalone director.
func (s *Specification) openStored(o *Options) error {
	endLeaving(o.DataDir, o.File)
	switch {
	case o.File.Replicated:
		s.dir = filepath.Join(o.DataDir, replicatedDir)
		if err := s.open(s.dir); err != nil {
			return err
		}
		s.openSeed(o.DataDir, o.Controller.Kernel)
	case s.o.Standalone && o.DataDir != "":
		s.openEdits(o.DataDir)
	}
	if s.rep != nil {
		s.sources.open(o.DataDir)
	}
	return nil
}

// open reads the specification stored in a directory, and starts to serve requests of the other directors.
func (s *Specification) open(dir string) error {
	store, err := replica.Open(dir)
	if err != nil {
		return fmt.Errorf("failed to read the replicated specification: %w", err)
	}
	s.close = store.Close
	for _, damage := range store.Damaged() {
		s.events.add(slog.LevelError, "spec", "a stored specification is damaged and was set aside: %v", damage)
	}
	s.rep, err = replica.New(replica.Options{Node: s.o.Name, Store: store, Peers: s.peers, Confirm: s.confirm, Leaseless: s.leaseless(),
		Routine: history.IsDrain, Logger: s.log.With("component", "replica")})
	if err != nil {
		return err
	}
	s.peers.node.HandleRequest(gossip.KindReplica, func(ctx context.Context, from string, request []byte) ([]byte, error) {
		if err := s.peers.awaitAdmission(ctx, from); err != nil {
			return nil, err
		}
		return s.rep.Serve(request), nil
	})
	s.peers.node.HandleRequest(gossip.KindChange, s.serveForwarded)
	if err := s.adopt(); err != nil {
		s.events.add(slog.LevelError, "spec", "failed to apply the stored specification: %v", err)
	}
	return nil
}

func (s *Specification) leaseless() bool { return s.o.Mode == settings.Priority }

// epoch returns the largest epoch known to have been used.
func (s *Specification) epoch() uint64 {
	if s.rep == nil {
		return 0
	}
	epoch := s.rep.Log().Epoch()
	for _, l := range s.sources.all() {
		epoch = max(epoch, l.Log().Epoch())
	}
	return epoch
}

// run applies the stored specification, and catches up with new directors, until ctx ends.
func (s *Specification) run(ctx context.Context) {
	if s.rep == nil {
		return
	}
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { s.followPeers(ctx) })
	others.Go(func() { s.followAcknowledged(ctx) })
	others.Go(func() { s.watchDisk(ctx) })
	others.Go(func() { s.keepAcknowledged(ctx) })
	var acked replica.Log // the last log whose newest change was acknowledged
	for {
		switch before, now := acked, s.rep.Log(); {
		case s.leaseless() && displaced(before, now):
			acked = replica.Log{}
			others.Go(func() { s.restoreDisplaced(ctx, before, now) })
		case now.Acked() == now.Version():
			acked = now
		}
		s.versions(ctx)
		select {
		case <-ctx.Done():
			return
		case e := <-s.restated:
			_ = s.rep.Restated(replica.Version(e.Version), replica.Version(e.Change)) // recheck reports a failing disk
		case <-s.sources.updated:
			s.sources.adopt()
			if s.sources.unapplied.Swap(false) {
				s.replaced(ctx)
			} else {
				s.changed() // such as the acknowledged version
			}
		case <-s.rep.Changed():
			if err := s.adopt(); err != nil {
				s.events.add(slog.LevelError, "spec", "version %v is stored, but cannot be applied: %v", s.rep.Log().Version(), err)
			}
			s.mu.Lock()
			close(s.stored)
			s.stored = make(chan struct{})
			s.mu.Unlock()
			s.replaced(ctx) // first, so that a lease for which this version qualifies does not cover the VIPs of an older one
		}
	}
}

// followPeers catches up with other directors until ctx ends. It may wait for them for seconds.
func (s *Specification) followPeers(ctx context.Context) {
	seen := make(map[string]uint64) // by name: the start of a director with which this one has caught up
	again := time.NewTicker(catchUpInterval)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.peersChanged:
			s.catchUp(ctx, seen)
		case <-again.C:
			s.recheck()
			s.storeIdentity()
			if l := s.rep.Log(); l.HasGap() || l.Acked().Less(l.Version()) { // announcements can be seconds late after a partition
				clear(seen)
			}
			s.catchUp(ctx, seen)
			s.resumeOlder(ctx)
		}
	}
}

// versions reports the versions stored here to the election.
func (s *Specification) versions(ctx context.Context) {
	l := s.rep.Log()
	// These calls only fail when the election has ended.
	_ = s.reportAcked(ctx, l.Acked())
	_ = s.election.SetVersions(ctx, election.Version(l.Version()), election.Version(l.Acked()))
	_ = s.election.SetUsedEpoch(ctx, s.epoch())
}

// reportAcked passes an acknowledged version to the election, with the change that it restates.
func (s *Specification) reportAcked(ctx context.Context, v replica.Version) error {
	e, _ := s.rep.Log().Get(v) // which is zero if this director lacks v
	return s.election.SetRestated(ctx, election.Version(v), election.Version(e.Change))
}

// catchUp compares the specification with directors that are new, did not respond before, or have a newer one.
func (s *Specification) catchUp(ctx context.Context, seen map[string]uint64) {
	others := s.peers.others()
	for _, name := range s.peers.Live() {
		x, _ := s.peers.node.Member(name)
		if seen[name] == x.Start && !s.lacks(others[name].Spec.Version) || s.peers.sameCluster(name) != nil {
			continue
		}
		err := s.catchUpWithin(ctx, name, firstCatchUp)
		if errors.Is(err, context.DeadlineExceeded) {
			err = s.catchUpWithin(ctx, name, catchUpInterval)
		}
		if err == nil {
			seen[name] = x.Start
		} else if ctx.Err() == nil {
			s.log.Warn("failed to compare the specification with another director, retrying", "peer", name, "error", err)
		}
	}
	s.sources.catchUp(ctx, s.peers.sourceHolders())
	for name := range seen {
		if x, ok := s.peers.node.Member(name); !ok || x.State != cluster.Alive {
			delete(seen, name)
		}
	}
}

func (s *Specification) catchUpWithin(ctx context.Context, peer string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return s.rep.CatchUp(ctx, peer)
}

// lacks reports whether another director has a newer version in force than any that is stored here. It was ordered while this director was
// stopped or partitioned, which this director may not have noticed.
func (s *Specification) lacks(version string) bool {
	return s.rep.Log().Version().Less(versionOf(version))
}

// recheck reports when the disk can no longer store changes, and when it can again.
func (s *Specification) recheck() {
	why := ""
	if err := s.rep.Recheck(); err != nil {
		why = err.Error()
	}
	s.mu.Lock()
	before := s.unstored
	s.unstored = why
	s.mu.Unlock()
	switch {
	case why == before:
		return
	case why == "":
		s.events.add(slog.LevelInfo, "spec", "recovered: changes of the specification can be stored again")
	default:
		s.events.add(slog.LevelError, "spec", "%s", cannotStore("this director", why))
	}
	s.changed()
}

// acknowledge signals that other directors have announced changes. It does not wait for the disk.
func (s *Specification) acknowledge() { wakeup.Signal(s.peersAcked) }

// followAcknowledged learns from the other directors which version has been acknowledged, until ctx ends.
func (s *Specification) followAcknowledged(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.peersAcked:
		}
		for r, d := range s.peers.announcements {
			if v := versionOf(d.Spec.Acked); s.rep.Log().Acked().Less(v) && s.peers.sameCluster(r.Node) == nil {
				s.rep.Acknowledged(v)
			}
		}
		wakeup.Signal(s.peersChanged)
	}
}

var errSuperseded = errors.New("this director is no longer the active one")

// confirm implements Confirm of [replica.Options].
func (s *Specification) confirm(ctx context.Context, v replica.Version) error {
	_, changed := s.roles.Leading()
	if err := s.confirmRole(ctx, v); err != nil || s.leaseless() { // without leases, no voter could confirm it
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-changed:
			cancel(errSuperseded)
		case <-ctx.Done():
		}
	}()
	return cmp.Or(s.reportAcked(ctx, v), s.election.Confirm(ctx, s.roles.leading(), election.Version(v)), s.confirmRole(ctx, v))
}

// confirmRole is like confirm, but does not involve the voters.
func (s *Specification) confirmRole(_ context.Context, v replica.Version) error {
	if !s.orders(v.Epoch) || !s.election.Leased(s.roles.leading()) {
		return errSuperseded
	}
	return nil
}

// orders reports whether this director may acknowledge the changes of an epoch. Without leases, that includes earlier epochs.
func (s *Specification) orders(epoch uint64) bool {
	now, _ := s.roles.Leading()
	return now.Role == election.Active && (now.Epoch == epoch || s.leaseless() && epoch < now.Epoch)
}

// abandonLost allows this director, which was forced to become active, to order changes on top of its own version, even if it lacks
// acknowledged ones.
func (s *Specification) abandonLost(_ context.Context, r election.RoleChange) {
	if s.rep != nil && r.Group == s.roles.leading() {
		s.rep.GiveUp(r.Epoch)
		wakeup.Signal(s.activated)
	}
}

// keepAcknowledged acknowledges the newest change whenever this director is active, until ctx ends: after a takeover, and after a change
// whose outcome is unknown. The VIPs that a change places are not served before that.
func (s *Specification) keepAcknowledged(ctx context.Context) {
	var last uint64 // the epoch of the previous attempt
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.activated:
		case <-time.After(catchUpInterval / 2):
		}
		epoch, limit := s.roles.activeEpoch(s.roles.leading()), catchUpInterval/2 // other changes wait for a retry
		first := epoch != 0 && epoch != last
		if first {
			last, limit = epoch, replica.DefaultTimeout
			if err := s.recordFile(ctx, epoch, false); err != nil {
				s.events.add(slog.LevelWarn, "spec", "%v", err)
			}
		}
		if epoch == 0 || s.rep.Settled(epoch) {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, limit)
		if res, err := s.rep.Activate(attempt, epoch); err != nil && first && ctx.Err() == nil && s.orders(epoch) {
			s.events.add(slog.LevelWarn, "spec", "the latest change (%v) is not confirmed in the new epoch yet: %v", res.Version, err)
		}
		cancel()
	}
}
