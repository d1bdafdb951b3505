package sessions

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/osrg/gobgp/v4/api"
)

// idleAfterReset is the pause between a reset of a session and the next attempt, in seconds.
const idleAfterReset = 1

// limitIdle resets the sessions that have been idle for connect_retry. GoBGP doubles that pause with each refusal, up to two minutes, and
// a repaired router cannot connect to a speaker. It relies on the configuration that the director sends every second.
func (s *Sessions) limitIdle(ctx context.Context) error {
	idle := make(map[netip.Addr]bool)
	err := s.server.ListPeer(ctx, &api.ListPeerRequest{}, func(p *api.Peer) {
		if a, err := netip.ParseAddr(p.GetState().GetNeighborAddress()); err == nil {
			idle[a] = p.GetState().GetSessionState() == api.PeerState_SESSION_STATE_IDLE
		}
	})
	for a, n := range s.peers {
		switch {
		case !idle[a]:
			n.idleSince = time.Time{}
		case n.idleSince.IsZero():
			n.idleSince = time.Now()
		case time.Since(n.idleSince) >= time.Duration(n.retry)*time.Second:
			n.idleSince = time.Time{}
			err = errors.Join(err, s.server.ResetPeer(ctx, &api.ResetPeerRequest{Address: a.String()}))
		}
	}
	if err != nil {
		return fmt.Errorf("failed to retry the idle sessions: %w", err)
	}
	return nil
}
