package anycast

import (
	"context"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/admin"
)

// AwaitSpeakerRestart waits for the turn of this host's speaker to restart. The turn lasts until the next speaker has its sessions back.
func (e *Anycast) AwaitSpeakerRestart(ctx context.Context) (gossip.RestartTurn, error) {
	before, err := e.bgp.Status()
	// drover restart asks right after the start of the director, which may not have contacted the speaker yet; see [Anycast.Run].
	if before == nil && err == nil && !e.o.Settings.Standalone && e.o.Store.Own().BGP != nil && time.Since(e.start) < joinTimeout {
		return gossip.PostponeRestart(ctx, "the director of "+e.o.Settings.Name)
	}
	if before == nil || e.o.Settings.Standalone { // it has no routes to lose, or there are no other speakers
		return gossip.RestartTurn{}, nil
	}
	return gossip.AwaitSpeakerRestart(ctx, e.o.Node, append(e.o.Peers.All(), e.o.Settings.Name), func() bool {
		now, _ := e.bgp.Status()
		return now != nil && restored(before, now, time.Now())
	})
}

// routerDelay is how long a router may need to use the routes of a new session.
const routerDelay = 2 * time.Second

// restored reports whether another speaker has replaced before, and advertises to the same routers.
func restored(before, after *speaker.Status, now time.Time) bool {
	missing := func(old speaker.PeerStatus) bool {
		return old.State == admin.Established && !slices.ContainsFunc(after.Peers, func(p speaker.PeerStatus) bool {
			return p.Address == old.Address && p.State == old.State && now.Sub(p.Since) >= routerDelay && p.Advertised >= min(old.Advertised, 1)
		})
	}
	return !after.Since.Equal(before.Since) && !slices.ContainsFunc(before.Peers, missing)
}
