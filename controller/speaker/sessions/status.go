package sessions

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/osrg/gobgp/v4/api"

	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
)

// manyRoutes is the number of routes from a router that is worth a report: the speaker rejects them, but GoBGP keeps them in memory, half a kilobyte each.
const manyRoutes = 1000

// status returns the state of a session; have is the router's state in GoBGP, nil if it has none.
func (s *Sessions) status(p *speaker.Peer, have *api.Peer) speaker.PeerStatus {
	x := speaker.PeerStatus{Address: s.named(p.Address), AS: p.AS, State: "idle"}
	if have != nil {
		x.State = strings.ToLower(strings.TrimPrefix(have.GetState().GetSessionState().String(), "SESSION_STATE_"))
		for _, a := range have.GetAfiSafis() {
			x.Restart = x.Restart || a.GetMpGracefulRestart().GetState().GetReceived()
			x.Received += a.GetState().GetReceived()
			x.Advertised += a.GetState().GetAdvertised()
		}
		if bfdInterval(s.config, p) > 0 {
			x.BFD = strings.ToLower(strings.TrimPrefix(have.GetState().GetBfdState().GetSessionState().String(), "BFD_SESSION_STATE_"))
			if x.BFD == "unspecified" { // not started, as it waits for the session
				x.BFD = "down"
			}
		}
	}
	last := s.since[p.Address]
	if last.state != x.State {
		last = session{x.State, time.Now()}
		s.since[p.Address] = last
	}
	x.Since = last.since
	d := s.diagnose(p, &x)
	x.Why, x.Cause = d.text, d.cause
	return x
}

// diagnose returns the worst problem of a session, and records in x how often it was lost.
func (s *Sessions) diagnose(p *speaker.Peer, x *speaker.PeerStatus) diagnosis {
	if d := s.discoveries[p.Address]; d != nil {
		if _, err := d.found(); err != nil {
			return diagnosis{err.Error(), bgpconf.CauseUnreachable}
		}
	}
	if err := s.failed[p.Address]; err != nil && x.State != admin.Established {
		return diagnosis{err.Error(), bgpconf.CauseLocalAddress}
	}
	total, recent, within, last := s.reasons.losses(p.Address.String(), time.Duration(holdTime(s.config, p))*time.Second)
	x.Lost, x.Unstable = total, recent >= unstableFrom
	now := diagnosis{}
	if x.State != admin.Established {
		now = s.reasons.why(s.config, p)
	}
	switch {
	case x.Unstable:
		if now.text == "" {
			now = diagnose(&last, s.config, p)
		}
		now.text = fmt.Sprintf("lost %d times in %.0f minutes: %s", recent, within.Minutes(), now.text)
		return now
	case x.State != admin.Established:
		return now
	case slices.Contains(s.withoutBFD, p.Address):
		return diagnosis{fmt.Sprintf("BFD is off, because another program on this host uses its ports: the router would not detect a "+
			"failed host for %d s (hold_time)", holdTime(s.config, p)), bgpconf.CauseBFDTaken}
	case x.Received >= manyRoutes:
		return diagnosis{fmt.Sprintf("the router sends %d routes, which this host rejects but must keep in memory: filter them on the router", x.Received), bgpconf.CauseRoutes}
	case x.BFD == "down" && time.Since(x.Since) > silence:
		return diagnosis{fmt.Sprintf("the router does not speak BFD with this host: it would not detect a failed host for %d s (hold_time)", holdTime(s.config, p)), bgpconf.CauseBFD}
	}
	return diagnosis{}
}
