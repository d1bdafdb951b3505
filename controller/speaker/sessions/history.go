package sessions

import (
	"slices"
	"time"

	"github.com/osrg/gobgp/v4/api"
	"github.com/osrg/gobgp/v4/pkg/apiutil"
	"github.com/osrg/gobgp/v4/pkg/packet/bgp"
)

const (
	// unstableFor is how long a lost session counts. Sessions that end by the hold timer need several hold times to be lost twice.
	unstableFor       = 5 * time.Minute
	unstableHoldTimes = 4
	// unstableFrom is how many sessions must be lost in that time to report instability. A router that restarts loses one.
	unstableFrom = 2
)

// saidLost marks a connection that was lost after the session was established, which GoBGP does not log.
const saidLost = "lost"

// history records the lost sessions with a router.
type history struct {
	up     bool
	total  uint64      // sessions lost since the speaker started
	recent []time.Time // times of the losses in the last unstableFor
	last   reason      // reason of the latest loss
}

// watch records established and lost sessions. It is a callback of GoBGP.
func (r *reasons) watch(e *apiutil.WatchEventMessage_PeerEvent, at time.Time) {
	if e.Type != apiutil.PEER_EVENT_STATE {
		return
	}
	peer := e.Peer.State.NeighborAddress.String()
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.history[peer]
	switch up := e.Peer.State.SessionState == bgp.BGP_FSM_ESTABLISHED; {
	case up && h == nil:
		r.history[peer] = &history{up: true}
	case up:
		h.up = true
	case h == nil || !h.up:
		return
	default:
		h.up = false
		if e.Peer.State.DisconnectReason == api.PeerState_DISCONNECT_REASON_DECONFIGURED || e.Peer.State.DisconnectReason == api.PeerState_DISCONNECT_REASON_ADMIN_DOWN {
			return
		}
		if r.last[peer].what == "" {
			r.last[peer] = reason{what: saidLost, at: at}
		}
		if r.lost != nil {
			go r.lost(e.Peer.State.NeighborAddress) // it calls GoBGP, which may be waiting for this callback
		}
		h.total++
		h.recent, h.last = append(h.recent, at), r.last[peer]
		return
	}
	// Earlier problems are solved; but the router may already have ended this session.
	if r.last[peer].at.Before(at) {
		delete(r.last, peer)
	}
}

// losses returns how many sessions with a router were lost since the speaker started, how many of them recently, and the reason of the latest loss.
func (r *reasons) losses(peer string, holdTime time.Duration) (total uint64, recent int, within time.Duration, last reason) {
	r.mu.Lock()
	defer r.mu.Unlock()
	within = max(unstableFor, unstableHoldTimes*holdTime)
	h := r.history[peer]
	if h == nil {
		return 0, 0, within, reason{}
	}
	h.recent = slices.DeleteFunc(h.recent, func(t time.Time) bool { return time.Since(t) > within })
	return h.total, len(h.recent), within, h.last
}
