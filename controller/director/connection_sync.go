package director

import (
	"context"
	"log/slog"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

const (
	// maxSyncWait limits how long a director of higher priority waits for the connections of the active one.
	maxSyncWait = 2 * time.Minute
)

// connections compares the number of connections on the directors, because a successor should have all of them. Only the goroutine that
// announces this director uses it.
type connections struct {
	o        *clusterconf.Options
	log      *slog.Logger
	events   events
	peers    *peers.Peers
	election *lease.Keeper
	start    time.Time // of this director
	held     bool      // this director does not preempt yet
	behind   bool      // because an active director has announced more connections
}

// caughtUp reports whether a director with the connections own has nearly all connections of the active directors.
func caughtUp(own *gossip.Conns, others map[string]gossip.Director) bool {
	for _, d := range others {
		if len(d.Active) > 0 && !KnowsConnections(own, d.Conns) {
			return false
		}
	}
	return true
}

// KnowsConnections reports whether a director with the connections own has nearly all connections of an active one. Nil means unknown.
func KnowsConnections(own, active *gossip.Conns) bool {
	return active == nil || own != nil && own.Active >= active.Active-active.Active/10
}

// delayPreemption delays preemption until this director has caught up with the connections of the active one. compared means that
// it has fetched them. The counts can still differ, because only the holder counts handshakes as active.
func (c *connections) delayPreemption(ctx context.Context, own *gossip.Conns, compared bool) {
	if c.o.PreemptDelay < 0 || !c.o.Sync.Enabled {
		return
	}
	others, left := c.peers.Others(), maxSyncWait-time.Since(c.start)
	mayLack := left > 0 && !compared
	behind := mayLack && !caughtUp(own, others)
	unknown := mayLack && !anyActive(others) // the election can learn of the active director before its announcement arrives
	c.held = behind || unknown
	if !c.held {
		left = 0
	}
	_ = c.election.HoldPreemptFor(ctx, left) // it only fails when the election has ended
	if behind && !c.behind {
		c.events.add(slog.LevelInfo, "sync", "this director requests the VIPs only after it has received the connections of the active one")
	}
	c.behind = behind
}

func anyActive(directors map[string]gossip.Director) bool {
	for _, d := range directors {
		if len(d.Active) > 0 {
			return true
		}
	}
	return false
}
