package pod

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// takeoverDelay is how long a reason for a takeover must last. After an outage of the API server, the pods recover one after another.
const takeoverDelay = 10 * time.Second

// relieve makes this director active if it is better placed than the active one. It is only called while this pod reaches the API server.
func (s *supervisor) relieve(ctx context.Context) {
	r, why := s.record, ""
	turn := slices.Index(r.Voters, s.node)
	holders := r.members(func(node string) bool { return directorName(node) == s.state.Groups[0].Active && node != s.node })
	mayRelieve := turn >= 0 && !s.state.lessCapable(directorName(s.node), s.state.Groups[0].Active)
	if mayRelieve && len(holders) == 1 && s.state.hasLeader() {
		summary, err := askPeer(ctx, s.nodes[holders[0]].Address, uint16(s.values.Port))
		why = takeoverReason(holders[0], s.nodes[holders[0]], s.nodes[s.node], summary, err == nil)
	}
	if why != s.takeover {
		s.takeover, s.takeoverSince = why, time.Now()
	}
	if why == "" || time.Since(s.takeoverSince) < takeoverDelay+time.Duration(turn)*followInterval { // the standbys take turns
		return
	}
	s.takeover = ""
	if err := s.director.promote(ctx, directorName(s.node), why); err != nil {
		s.log.Warn("failed to take over; retrying", "why", why, "error", err)
	}
}

// takeoverReason returns why the director on own should replace the active one on a node; "" if it should not. Unless the pod there has
// responded with a summary, only its Node shows whether it reaches the API server.
func takeoverReason(name string, holder, own Node, summary Summary, responded bool) string {
	switch {
	case summary.NoAPIServer:
		return fmt.Sprintf("the pod on node %s cannot use the API server", name)
	case !own.Ready:
	case !responded && !holder.Ready:
		return fmt.Sprintf("node %s is not ready", name)
	case holder.aversion() > own.aversion():
		return fmt.Sprintf("node %s is cordoned, or excluded from load balancers", name)
	}
	return ""
}
