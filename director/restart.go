package director

import (
	"context"
	"time"

	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/gossip"
)

// restartGrace is how long the VIPs of a standalone director stay on its host after it was asked to prepare for a restart.
const restartGrace = time.Minute

// AwaitRestart waits for this director's turn to restart; see [gossip.AwaitRestart]. A standalone director also extends the lifetime of
// its VIPs, so that the kernel keeps forwarding even if the next process starts slowly.
func (d *Director) AwaitRestart(ctx context.Context) (gossip.RestartTurn, error) {
	if d.Settings.Standalone {
		d.restarting.Store(int64(lease.Now() + restartGrace))
		d.program(ctx) // which renews the VIPs
	}
	if err := d.store.PrepareLeaving(); err != nil {
		return gossip.RestartTurn{}, err
	}
	return gossip.AwaitRestart(ctx, d.Node, d.Voters())
}

// AwaitSpeakerRestart waits until the speakers of the other directors have their sessions, so that routers keep a path.
func (d *Director) AwaitSpeakerRestart(ctx context.Context) (gossip.RestartTurn, error) {
	return d.anycast.AwaitSpeakerRestart(ctx)
}

// restartLeft returns how long the VIPs must stay on this host for an expected restart.
func (d *Director) restartLeft() time.Duration {
	return max(time.Duration(d.restarting.Load())-lease.Now(), 0)
}

// contactRestartedVoters refreshes the election whenever a member changes, until ctx ends. The election cannot detect a restart by itself
// before its next request, and gossip may drop the messages of a new process until it is a member.
func (d *Director) contactRestartedVoters(ctx context.Context) {
	members, stop := d.Node.WatchMembers()
	defer stop()
	for d.Election.Refresh(ctx) == nil {
		select {
		case <-ctx.Done():
			return
		case <-members:
		}
	}
}
