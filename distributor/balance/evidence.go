package balance

import (
	"sync/atomic"
	"time"
)

// Origin has hashes of what can make a request fail on a healthy server: its client, its path, and its whole URL.
type Origin [3]uint32

// Attempt describes a request or connection that was sent to a server.
type Attempt struct {
	Origin Origin
	Began  time.Duration // when the server was selected
}

// Fault is the way in which an attempt has failed.
type Fault uint8

const (
	Refused     Fault = iota // connecting failed at once, so that trying again costs clients nothing
	Unreachable              // connecting failed after a delay
	Unanswered               // the connection has ended or timed out without a valid response
	Doubtful                 // the same, but the client may be the cause: it has given up, or has sent an unusual request
	Truncated                // the response has begun, but is incomplete
)

const (
	// servingWindow is how long a response shows that a server serves other clients or URLs.
	servingWindow = 10 * time.Second
	// busyWindow replaces it after many failures of the client or URL that the server has served last. That may be nearly all its traffic.
	busyWindow = time.Second
	// silence is the product of consecutive failures and the time since its last response from which a server counts as answering none: 3
	// failures after 5 s, or 100 after 150 ms. Neither factor is enough by itself, because both quiet periods and bursts are normal.
	silence = 15 * time.Second
	// manyFailures is the number of consecutive failures from which weak evidence counts.
	manyFailures = 10
)

// responses records whom a server has served. Times are 0 before the first response. Concurrent updates can be off by one response.
type responses struct {
	last   atomic.Int64
	origin [len(Origin{})]atomic.Uint32 // of the last response
	other  [len(Origin{})]atomic.Int64  // the last response with another value than that
}

func (r *responses) add(o Origin, now time.Duration) {
	before := r.last.Load()
	for i, v := range o {
		if r.origin[i].Load() != v {
			r.origin[i].Store(v)
			r.other[i].Store(before)
		}
	}
	if at := int64(max(now, 1)); at > before {
		r.last.Store(at)
	}
}

func (r *responses) lastOrigin() (o Origin) {
	for i := range o {
		o[i] = r.origin[i].Load()
	}
	return o
}

// after reports whether the server has responded after t.
func (r *responses) after(t time.Duration) bool { return r.last.Load() > int64(max(t, 0)) }

// explain reports whether all failures share a client or URL, and the server has served another one after t.
func (r *responses) explain(k *streak, t time.Duration) bool {
	for i, v := range k.origin {
		served := r.last.Load()
		if r.origin[i].Load() == v {
			served = r.other[i].Load()
		}
		if k.shared[i] && served > int64(max(t, 0)) {
			return true
		}
	}
	return false
}

// streak has the requests that a server has left unanswered since its last response.
type streak struct {
	fails   int
	began   time.Duration       // of the first request
	origin  Origin              // likewise
	shared  [len(Origin{})]bool // all requests have this part of origin
	certain bool                // not all failures are doubtful
	proven  int                 // number of failures that are not doubtful
}

func (k *streak) add(a Attempt, certain bool) {
	if k.fails == 0 {
		k.began, k.origin = a.Began, a.Origin
	}
	for i := range k.shared {
		k.shared[i] = k.fails == 0 || k.shared[i] && a.Origin[i] == k.origin[i]
	}
	k.fails++
	if certain {
		k.certain = true
		k.proven++
	}
}

// covers reports whether a request has all that the failures have in common.
func (k *streak) covers(o Origin) bool {
	for i := range o {
		if k.shared[i] && o[i] != k.origin[i] {
			return false
		}
	}
	return true
}

// Accepted records that a server has accepted a connection. That ends an ejection for failed connections.
func (p *Pool) Accepted(server int, now time.Duration) {
	p.endOutage()
	if p.servers[server].refusals.Load() > 0 {
		p.restore(server, now)
	}
}

// Answered records that a server has begun a response, or has kept the connection of a tunnel. That ends an ejection.
func (p *Pool) Answered(server int, a Attempt, now time.Duration) {
	s := p.servers[server]
	s.responses.add(a.Origin, now)
	s.activeThen.Store(s.active.Load())
	if s.refusals.Load() > 0 && int64(a.Began) <= s.refused.Load() {
		return // a server that shuts down still completes its requests
	}
	p.endOutage()
	if s.failing.Load() {
		p.restore(server, now)
	}
}

// Fail records a failed attempt, and ejects the server if the failures so far are evidence against it. It does not replace [Pool.Done].
func (p *Pool) Fail(server int, f Fault, a Attempt, now time.Duration) {
	s := p.servers[server]
	if s.isGone(f, a) {
		s.noteLapse()
	}
	if f != Doubtful {
		p.countFailure(server)
	}
	if f == Unanswered || f == Truncated {
		p.Rate(server, true)
	}
	if f == Doubtful && !s.trial.Load() {
		p.Overloaded(now)
	}
	if f == Truncated || f != Refused && s.responses.after(a.Began) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failing.Store(true)
	if f == Refused || f == Unreachable {
		s.refused.Store(int64(now))
		if refusals := int(s.refusals.Add(1)); p.reachesLimit(s, refusals) {
			s.streak = streak{certain: true, proven: s.streak.proven}
			p.eject(server, ejection{fault: f, silent: true, doubted: !p.convicts(s, refusals)}, now)
		}
		return
	}
	k := &s.streak
	k.add(a, f != Doubtful)
	if !p.reachesLimit(s, k.fails) || s.servesOthers(a.Began) || !k.certain && !p.answeredAfter(k.began) {
		return
	}
	silent := !s.responses.after(now - silence/time.Duration(k.fails))
	if silent || p.canSpare(server, now) {
		p.eject(server, ejection{fault: f, silent: silent, doubted: f == Doubtful || !p.convicts(s, k.proven)}, now)
	}
}

// isGone reports whether a failed attempt shows that the address no longer serves.
func (s *server) isGone(f Fault, a Attempt) bool {
	return f == Refused || (f == Unreachable && !s.responses.after(a.Began))
}

// servesOthers reports whether one client or URL explains the streak of a server at a time. The server's mu is held.
func (s *server) servesOthers(at time.Duration) bool {
	k, window := &s.streak, servingWindow
	if k.fails >= manyFailures && k.covers(s.responses.lastOrigin()) {
		window = busyWindow
	}
	return s.responses.explain(k, at-window)
}

func (p *Pool) countFailure(server int) {
	p.servers[server].failures.Add(1)
	if p.Failing != nil {
		p.Failing(server)
	}
}

// reachesLimit reports whether a number of consecutive failures is enough for an ejection.
func (p *Pool) reachesLimit(s *server, fails int) bool {
	return p.config.MaxFails > 0 && (fails >= p.config.MaxFails || s.trial.Load())
}

// convicts reports whether a number of certain failures is enough for an ejection without the help of doubtful ones.
func (p *Pool) convicts(s *server, certain int) bool {
	return certain >= p.config.MaxFails || s.convicted.Load() > 0
}

// answeredAfter reports whether any server has responded after t. If none has, clients that give up reveal nothing about one server.
func (p *Pool) answeredAfter(t time.Duration) bool {
	for _, s := range p.servers {
		if s.responses.after(t) {
			return true
		}
	}
	return false
}
