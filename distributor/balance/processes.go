package balance

import (
	"time"
)

// This file has what a pool shares with the same pool of another process, during an upgrade.

// SetElsewhere sets the number of active requests that other processes have on a server.
func (p *Pool) SetElsewhere(server, active int) {
	p.servers[server].elsewhere.Store(int64(active))
	p.servers[server].reportIfIdle()
}

// Adopt counts a connection that an earlier process has opened to a server, whatever its state and limit. It needs one [Pool.Done].
func (p *Pool) Adopt(server int) {
	p.servers[server].active.Add(1)
	p.total.Add(1)
}

// load returns the active requests of all processes.
func (s *server) load() int64 { return s.active.Load() + s.elsewhere.Load() }

// Health is the state of a server. The zero value is a healthy one.
type Health struct {
	Down      bool          `json:"down,omitempty"`      // by health checks
	Ejections int           `json:"ejections,omitempty"` // consecutive; 0: it is neither ejected nor on trial
	Left      time.Duration `json:"left,omitempty"`      // of the ejection
	Ramped    time.Duration `json:"ramped,omitempty"`    // time since the beginning of its slow start; 0: it has its full share

	// KeepsSessions is true if the failures that led to the ejection do not concern all requests.
	KeepsSessions bool `json:"keeps_sessions,omitempty"`
	// Doubted is true if too few of those failures were certain for a configured fail_timeout.
	Doubted bool `json:"doubted,omitempty"`

	SessionsUntil time.Time `json:"sessions_until,omitzero"` // see [Pool.SessionsUntil]
}

// Health returns the state of a server.
func (p *Pool) Health(server int, now time.Duration) Health {
	s := p.servers[server]
	h := Health{Down: s.down.Load(), Ejections: int(s.ejections.Load()), Left: max(time.Duration(s.until.Load())-now, 0)}
	h.KeepsSessions = p.ejected(s, now) && !p.losesSession(s, Origin{}, now)
	h.Doubted = h.Ejections > 0 && s.doubted.Load()
	h.SessionsUntil = p.SessionsUntil(server)
	if p.config.SlowStart > 0 && p.share(server, now) < 1 {
		h.Ramped = max(now-time.Duration(s.rampSince.Load()), 1)
	}
	return h
}

// RestoreHealth sets the state of a server. Down applies until the first result of its health checks.
func (p *Pool) RestoreHealth(server int, h Health, now time.Duration) {
	if h.Down && len(p.config.Checks) > 0 {
		p.SetUp(server, false)
	}
	if !h.SessionsUntil.IsZero() {
		p.servers[server].sessionsUntil.Store(h.SessionsUntil.UnixNano())
	}
	if h.Ramped > 0 {
		p.servers[server].rampSince.Store(int64(now - h.Ramped))
	}
	if s := p.servers[server]; h.Ejections > 0 {
		s.doubted.Store(h.Doubted)
		if !h.Doubted {
			s.convicted.Store(int64(h.Ejections))
		}
		if p.isAdaptive(s) {
			h.Left = min(h.Left, p.longestPause())
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.streak = streak{certain: !h.KeepsSessions}
		s.silent.Store(true)
		s.failing.Store(true)
		s.ejections.Store(int64(h.Ejections))
		s.until.Store(int64(now + h.Left))
		s.trial.Store(true)
		p.changes.Add(1)
	}
}
