package controller

import (
	"maps"
	"net/netip"
	"time"
)

const (
	// renewalPause is the gap between renewals that lets ntpd follow a change of addresses. The kernel reports each renewal as a new
	// address, and ntpd only rescans after two ticks of its one-second timer without such a report.
	renewalPause = 2250 * time.Millisecond
	// pauseWindow is how long renewals are spaced out after a change. It covers three pauses, because changes of links and routes restart
	// ntpd's wait, too.
	pauseWindow = 7 * time.Second
	// pauseReserve is the lifetime that each VIP must have left at the end of a pause. A pause never extends a lifetime: the fence and
	// the other directors rely on it.
	pauseReserve = time.Second
)

// renewalPauses decides when renewals wait for programs that bind each address of the host.
type renewalPauses struct {
	changed time.Time     // when the addresses of the host last changed
	written time.Time     // when a VIP was last added or renewed
	took    time.Duration // of the last renewal
}

// end returns when the current pause ends; the zero time if there is none. expires is the earliest end of a VIP's lifetime.
func (p *renewalPauses) end(now, expires time.Time) time.Time {
	end := p.written.Add(renewalPause)
	recent := p.written.Sub(p.changed) < pauseWindow
	safe := expires.Sub(end) >= pauseReserve+2*p.took
	if recent && safe && now.Before(end) {
		return end
	}
	return time.Time{}
}

// pauseEnd returns until when the next renewal can wait; the zero time if it is due.
func (s *vips) pauseEnd() time.Time {
	var expires time.Time
	for _, v := range s.known {
		switch {
		case !v.held:
		case v.err != nil:
			return time.Time{}
		case expires.IsZero() || v.expires.Before(expires):
			expires = v.expires
		}
	}
	return s.pauses.end(time.Now(), expires)
}

// setOnHost records the listed addresses of this host.
func (s *vips) setOnHost(addresses map[netip.Addr]bool) {
	if !maps.Equal(addresses, s.onHost) {
		s.pauses.changed = time.Now()
	}
	s.onHost = addresses
}
