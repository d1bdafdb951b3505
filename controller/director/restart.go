package director

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/wakeup"
)

// restartGrace is how long the VIPs of a standalone director stay on its host after it was asked to prepare for a restart.
const restartGrace = time.Minute

// killWait is how long a director that has released its leases waits to be killed.
const killWait = 2 * time.Second

// AwaitRestart waits for this director's turn to restart; see [gossip.AwaitRestart]. A standalone director also extends the lifetime of
// its VIPs, so that the kernel keeps forwarding even if the next process starts slowly.
func (d *Director) AwaitRestart(ctx context.Context) (gossip.RestartTurn, error) {
	if d.Settings.Standalone {
		d.release.expected.Store(int64(lease.Now() + restartGrace))
		d.program(ctx) // which renews the VIPs
	}
	if err := d.store.PrepareLeaving(); err != nil {
		return gossip.RestartTurn{}, err
	}
	return gossip.AwaitRestart(ctx, d.Node, d.Membership.Voters())
}

// ReleaseForRestart removes the VIPs, releases their leases and ends the election, so that the next process waits neither for a lease nor
// for the grants of this voter. The caller then kills this process. Otherwise [Director.Run] fails, and leaves the IPVS table as it is.
func (d *Director) ReleaseForRestart(ctx context.Context) error {
	d.release.begin()
	select {
	case <-d.release.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// release is the progress of a restart; see [Director.AwaitRestart] and [Director.ReleaseForRestart].
type release struct {
	begun context.Context
	begin context.CancelFunc
	done  chan struct{}

	expected atomic.Int64 // until when a standalone director expects a restart, in nanoseconds of [lease.Now]
}

func newRelease() *release {
	r := &release{done: make(chan struct{})}
	r.begun, r.begin = context.WithCancel(context.Background())
	return r
}

func (r *release) isRequested() bool { return r.begun.Err() != nil }

// left returns how long the VIPs must stay on this host for an expected restart.
func (r *release) left() time.Duration { return max(time.Duration(r.expected.Load())-lease.Now(), 0) }

// runElection runs the election until ctx ends, or the leases are released for a restart.
func (d *Director) runElection(ctx context.Context) error {
	voting, stopVoting := context.WithCancel(ctx)
	defer stopVoting()
	defer context.AfterFunc(d.release.begun, func() {
		d.Eligibility.stop()
		d.Roles.leave()
		stopVoting()
	})()
	err := d.Election.Run(voting, d.elections)
	close(d.release.done)
	if err != nil || !wakeup.Sleep(ctx, killWait) {
		return err
	}
	return errors.New("the director has released its leases for a restart, but was not killed")
}

// AwaitSpeakerRestart waits until the speakers of the other directors have their sessions, so that routers keep a path.
func (d *Director) AwaitSpeakerRestart(ctx context.Context) (gossip.RestartTurn, error) {
	return d.anycast.AwaitSpeakerRestart(ctx)
}

// contactRestartedVoters refreshes the election whenever a member changes, until ctx ends. The election cannot detect a restart by itself
// before its next request, and gossip may drop the messages of a new process until it is a member.
func (c *Cluster) contactRestartedVoters(ctx context.Context) {
	members, stop := c.Node.WatchMembers()
	defer stop()
	for c.Election.Refresh(ctx) == nil {
		select {
		case <-ctx.Done():
			return
		case <-members:
		}
	}
}
