package anycast

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/admin"
)

// missingAfter is how long a session must be missing before it is reported. A speaker needs a few seconds to restart.
const missingAfter = 10 * time.Second

// Sessions reports routers whose BGP sessions are missing or unstable.
type Sessions struct {
	event    func(level slog.Level, format string, args ...any)
	missing  map[netip.Addr]time.Time // start of the problem by router; the zero Addr is the speaker
	reported map[netip.Addr]bool
	unstable map[netip.Addr]bool
}

// NewSessions returns sessions without problems.
func NewSessions(event func(level slog.Level, format string, args ...any)) *Sessions {
	return &Sessions{event: event, missing: make(map[netip.Addr]time.Time), reported: make(map[netip.Addr]bool),
		unstable: make(map[netip.Addr]bool)}
}

// Evaluate evaluates the status of a speaker, or the error with which it could not be read.
func (s *Sessions) Evaluate(st *speaker.Status, err error, now time.Time) {
	if st == nil && err == nil {
		return // the status was not requested
	}
	why := ""
	if st == nil {
		why = err.Error()
	}
	s.setProblem(netip.Addr{}, why, now)
	if st == nil {
		return
	}
	for _, p := range st.Peers {
		if s.checkStability(&p) {
			continue // the current state of an unstable session is not significant
		}
		switch {
		case p.State == admin.Established:
			s.setProblem(p.Address, "", now)
		case p.Why != "":
			s.setProblem(p.Address, p.Why, now)
		default: // the speaker will determine the reason soon
			if since, known := s.missing[p.Address]; !known || now.Sub(since) >= 2*missingAfter {
				s.setProblem(p.Address, p.State, now)
			}
		}
	}
}

// checkStability reports whether the session with a router is unstable. It adds an event when that begins and when it ends.
func (s *Sessions) checkStability(p *speaker.PeerStatus) bool {
	switch {
	case p.Unstable && !s.unstable[p.Address]:
		s.unstable[p.Address] = true
		s.event(slog.LevelWarn, "the BGP session with router %s is unstable: %s", p.Address, p.Why)
	case !p.Unstable && s.unstable[p.Address]:
		delete(s.unstable, p.Address)
		if p.State == admin.Established {
			s.event(slog.LevelInfo, "the BGP session with router %s is stable again", p.Address)
			delete(s.reported, p.Address)
		}
	}
	return p.Unstable
}

// setProblem records why a session is missing; "" if it is established.
func (s *Sessions) setProblem(router netip.Addr, why string, now time.Time) {
	since, known := s.missing[router]
	switch {
	case why == "":
		if s.reported[router] {
			if router.IsValid() {
				s.event(slog.LevelInfo, "the BGP session with router %s is established again", router)
			} else {
				s.event(slog.LevelInfo, "drover-speaker responds again")
			}
		}
		delete(s.missing, router)
		delete(s.reported, router)
	case !known:
		s.missing[router] = now
	case now.Sub(since) >= missingAfter && !s.reported[router]:
		s.reported[router] = true
		if router.IsValid() {
			s.event(slog.LevelWarn, "no BGP session with router %s: %s", router, why)
		} else {
			s.event(slog.LevelError, "cannot advertise the VIPs over BGP: %s", why)
		}
	}
}
