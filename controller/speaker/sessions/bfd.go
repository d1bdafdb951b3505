package sessions

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/osrg/gobgp/v4/api"

	"github.com/drover-lb/drover/controller/speaker"
)

// restartTimeout limits [Sessions.restartBFD].
const restartTimeout = 5 * time.Second

// restartBFD replaces the BFD session with a router whose BGP session was lost. GoBGP would keep it up for as long as [bfdReceive] allows,
// ignore the new session of a router that has discarded the old one, and end the next BGP session when the old one expires.
func (s *Sessions) restartBFD(router netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.peers[router]
	if n == nil || n.link.BFD == 0 {
		return
	}
	i := slices.IndexFunc(s.config.Peers, func(p speaker.Peer) bool { return p.Address == router })
	if i < 0 || linkOf(s.config, &s.config.Peers[i]) != n.link {
		return // the session is about to be replaced
	}
	ctx, cancel := context.WithTimeout(context.Background(), restartTimeout)
	defer cancel()
	without, with := peer(s.config, &s.config.Peers[i], n.policy), peer(s.config, &s.config.Peers[i], n.policy)
	without.Bfd = nil
	_, stopErr := s.server.UpdatePeer(ctx, &api.UpdatePeerRequest{Peer: without})
	_, startErr := s.server.UpdatePeer(ctx, &api.UpdatePeerRequest{Peer: with})
	if err := errors.Join(stopErr, startErr); err != nil {
		s.log.Warn("failed to restart BFD after a lost session", "router", router, "error", err)
	}
}
