package balance

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/panicmode"
)

const (
	// maxEjection limits the doubling of a configured fail_timeout.
	maxEjection = 10 * time.Minute
	// Without one, a server that refuses connections is tried every refusedInterval. Other trials can fail a request, so their interval
	// grows fourfold from firstEjection to the default of fail_timeout.
	refusedInterval, firstEjection = 500 * time.Millisecond, time.Second
)

// ejected reports whether a server is ejected at this time.
func (p *Pool) ejected(s *server, now time.Duration) bool {
	return p.config.MaxFails > 0 && time.Duration(s.until.Load()) > now
}

// OnTrial reports whether the ejection of a server has expired, but no request has succeeded since.
func (p *Pool) OnTrial(server int, now time.Duration) bool {
	s := p.servers[server]
	return s.trial.Load() && p.config.MaxFails > 0 && !p.ejected(s, now) && !s.down.Load()
}

func (p *Pool) allOnTrial(u *usable) bool {
	return !slices.ContainsFunc(u.servers, func(i int) bool { return !p.servers[i].trial.Load() })
}

// reportedEjected reports whether the state of a server is "failed". It stays so between frequent trials, but not forever without requests.
func (p *Pool) reportedEjected(s *server, now time.Duration) bool {
	if p.isAdaptive(s) && s.trial.Load() {
		now -= p.longestPause()
	}
	return p.ejected(s, now)
}

// isAdaptive reports whether the last ejection of a server is short, and ends with any success. Otherwise it lasts for fail_timeout.
func (p *Pool) isAdaptive(s *server) bool { return p.config.AdaptiveEjection || s.doubted.Load() }

// longestPause returns the longest interval between two trials of an adaptive ejection.
func (p *Pool) longestPause() time.Duration {
	return min(p.config.FailTimeout, distconf.DefaultFailTimeout)
}

// ejection is the evidence for an ejection.
type ejection struct {
	fault   Fault // of the last failure
	silent  bool  // the server answers no requests
	doubted bool  // clients may have caused the failures that were decisive
}

// eject removes a server from service until its next trial. The server's mu is held.
func (p *Pool) eject(i int, e ejection, now time.Duration) {
	s, c := p.servers[i], p.config
	if s.silent.Swap(e.silent) != e.silent {
		p.changes.Add(1)
	}
	s.refusing.Store(e.fault == Refused)
	s.partial.Store(slices.Contains(s.streak.shared[:], true))
	adaptive := c.AdaptiveEjection || e.doubted
	if extends := !adaptive && s.doubted.Load(); p.ejected(s, now) && !extends {
		return
	}
	var d time.Duration
	n := min(s.ejections.Load(), 16)
	switch {
	case !adaptive:
		n = min(s.convicted.Load(), 16)
		d = min(c.FailTimeout<<n, max(maxEjection, c.FailTimeout))
	case e.fault == Refused:
		d, n = min(refusedInterval, c.FailTimeout), 0
	default:
		d = min(firstEjection<<(2*n), p.longestPause())
	}
	s.until.Store(int64(now + d))
	s.ejections.Store(n + 1)
	s.doubted.Store(e.doubted)
	if !e.doubted {
		s.convicted.Add(1)
	}
	repeated := s.trial.Swap(true)
	p.changes.Add(1)
	if repeated && adaptive {
		return
	}
	s.changed.Store(time.Now().UnixNano())
	if p.Ejected != nil {
		p.Ejected(i, d)
	}
}

// forgetFailures reports whether the server was ejected or on trial.
func (s *server) forgetFailures() bool {
	s.streak = streak{}
	s.failing.Store(false)
	s.refusals.Store(0)
	s.ejections.Store(0)
	s.convicted.Store(0)
	s.tried.Store(0)
	return s.trial.Swap(false)
}

// restore resets the failures of a server, and ends its trial. An ejection for a configured fail_timeout lasts nevertheless.
func (p *Pool) restore(i int, now time.Duration) {
	s := p.servers[i]
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.forgetFailures() {
		return
	}
	if p.isAdaptive(s) {
		s.until.Store(0)
		// Servers that fail together tend to return together, and the first one must not get the load of all.
		if p.belowFloor(i, now) {
			p.returningUntil.Store(int64(now + refusedInterval))
			p.advanceTrials(now)
		}
	}
	p.changes.Add(1)
	s.changed.Store(time.Now().UnixNano())
	s.startRamp()
	if p.Restored != nil {
		p.Restored(i)
	}
}

// Overloaded records that a request has waited in vain for the servers in service. After many of them, trials of the ejected servers add
// little to the failures, and take place every second.
func (p *Pool) Overloaded(now time.Duration) {
	if !p.config.AdaptiveEjection || p.overloads.Add(1) < manyFailures {
		return
	}
	if last := p.advanced.Load(); int64(now-firstEjection) >= last && p.advanced.CompareAndSwap(last, int64(now)) {
		p.overloads.Store(0)
		p.advanceTrials(now)
	}
}

// advanceTrials puts all servers with an adaptive ejection on trial.
func (p *Pool) advanceTrials(now time.Duration) {
	for _, s := range p.servers {
		if until := s.until.Load(); p.isAdaptive(s) && until > int64(now) && s.until.CompareAndSwap(until, int64(now)) {
			s.ejections.Store(0)
			p.changes.Add(1)
		}
	}
}

// belowFloor reports whether too few servers are in service without one, which may be -1.
func (p *Pool) belowFloor(without int, now time.Duration) bool {
	count := panicmode.Pool{MinServers: p.config.MinServers}
	for i, s := range p.servers {
		switch c := &p.config.Servers[i]; {
		case c.Backup || c.Fallback || c.Weight == 0 && !c.ReportedDown:
		case c.ReportedDown || s.down.Load():
			count.Failed++
		case i == without || s.trial.Load() || p.ejected(s, now):
			count.Held++
		default:
			count.Serving++
		}
	}
	return panicmode.Decide(count).Held
}

// canSpare reports whether a server may be ejected although it answers some requests. With hashing, that would move sessions.
func (p *Pool) canSpare(i int, now time.Duration) bool {
	return p.config.Balance != distconf.Hashed && !p.belowFloor(i, now)
}

// losesSession reports whether a server is ejected for failures that predict the failure of a session's request.
func (p *Pool) losesSession(s *server, o Origin, now time.Duration) bool {
	if !p.ejected(s, now) || !s.silent.Load() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.streak.covers(o)
}

// mayServe reports whether the failures of an ejected server only concern another client or URL.
func (s *server) mayServe(o Origin) bool {
	if !s.partial.Load() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.streak.covers(o)
}

// try reports whether a server on trial may get a request. Such servers get one request at a time until one succeeds. A request that
// outlasts the timeouts of the pool no longer delays the next one.
func (p *Pool) try(i int, now time.Duration) bool {
	s := p.servers[i]
	if p.config.MaxFails == 0 || s.doubtHasLapsed(now) {
		p.restore(i, now)
		return true
	}
	if s.refusing.Load() && int64(now) < p.returningUntil.Load() {
		return true
	}
	tried, limit := s.tried.Load(), max(p.config.Timeout, p.config.ConnectTimeout)+time.Second/2 // timers fire late
	return (tried == 0 || now-time.Duration(tried) > limit) && s.tried.CompareAndSwap(tried, int64(max(now, 1)))
}

// doubtHasLapsed reports whether a server is only on trial for doubtful failures, and has had no request for a while since. Its trial would
// otherwise keep it from the next burst, for as long as one response takes.
func (s *server) doubtHasLapsed(now time.Duration) bool {
	if !s.doubted.Load() || s.convicted.Load() > 0 || s.tried.Load() != 0 {
		return false
	}
	return now-time.Duration(s.until.Load()) > distconf.DefaultFailTimeout
}
