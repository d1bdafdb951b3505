package balance

import "time"

// limitSessions sets the deadline for the sessions of a server that old has in service. Later versions of the pool can only shorten it, so
// that a drained server stays drained. old may be nil.
func (p *Pool) limitSessions(member int, old *Pool) {
	c, s, timeout := &p.config.Servers[member], p.servers[member], p.config.Sticky.DrainTimeout
	until := time.Now().Add(timeout).UnixNano()
	switch {
	case c.Weight > 0:
		return
	case timeout == 0 || c.ReportedDown || s.down.Load():
		until = 0
	case old == nil && !c.DrainedSince.IsZero():
		until = c.DrainedSince.Add(timeout).UnixNano()
	case old == nil || !old.serves(c.Endpoint()):
		until = min(until, s.sessionsUntil.Load())
	}
	s.sessionsUntil.Store(until)
}

// SessionsUntil returns until when a server with weight 0 keeps its sticky sessions, or zero if it does not.
func (p *Pool) SessionsUntil(member int) time.Time {
	until := time.Unix(0, p.servers[member].sessionsUntil.Load())
	if p.config.Servers[member].Weight > 0 || time.Until(until) <= 0 {
		return time.Time{}
	}
	return until
}

// finishesSessions reports whether a server with weight 0 still has its sessions, unless it is ejected.
func (p *Pool) finishesSessions(member int) bool {
	s := p.servers[member]
	return !p.SessionsUntil(member).IsZero() && (!p.config.FailClosed || s.verified.Load())
}
