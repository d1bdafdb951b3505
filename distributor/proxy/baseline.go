package proxy

import (
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/distributor/requestwatch"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/outcome"
)

// baselineLifetime is how long a baseline lasts after it was last read.
const baselineLifetime = 30 * time.Second

// maxBaselines limits the verifications that a distributor counts for at the same time.
const maxBaselines = 4

// baseline counts requests by the listener and the route that they had before a change, while that is verified. Each request is then
// matched twice. All event loops share it.
type baseline struct {
	id                uint64
	file              *distconf.File
	table             *route.Table
	listeners, routes []*tally                          // by their indexes in file
	replies           []*tally                          // of the routes' connections on which the client has sent data
	read              atomic.Int64                      // when it was last read; see clock
	newcomers         atomic.Pointer[outcome.Newcomers] // nil before the change
}

// tally is an [outcome.Reading] in progress.
type tally struct {
	subject              outcome.Subject
	begun, served, moved atomic.Uint64
	failed               [outcome.Failures]atomic.Uint64
	removed              atomic.Bool // the clients of this route do not count
}

// tallies are where a request counts.
type tallies struct {
	listener *tally
	route    *tally // nil if it had none
	baseline *baseline
	replies  *tally   // nil if route is
	next     *tallies // of another baseline; may be nil
}

// Outcomes returns the counts for a query, and false if its baseline has expired or was replaced.
func (p *Proxy) Outcomes(q *outcome.Query) (out []outcome.Reading, ok bool) {
	all := &p.workers[0].host.baselines
	if q.Start {
		earlier := p.Stats().Read()
		p.mu.Lock()
		oldest := &all[0]
		for i := range all {
			if all[i].Load().lastRead() < oldest.Load().lastRead() {
				oldest = &all[i]
			}
		}
		oldest.Store(newBaseline(q.Baseline, p.site, &earlier))
		p.mu.Unlock()
	}
	for i := range all {
		if b := all[i].Load(); b != nil && b.id == q.Baseline {
			if q.Change != nil {
				b.prepare(q.Change, &p.workers[0].host.visitors)
			}
			return b.readings(), true
		}
	}
	return nil, false
}

// RecordOutcomes adds the outcomes since its last call to h. One goroutine must call it about once a second.
func (p *Proxy) RecordOutcomes(h *outcome.History, now time.Time) {
	p.Stats().MoveRecent(h, now)
	p.workers[0].host.visitors.Expire(now)
}

// prepare selects the clients that count after a change.
func (b *baseline) prepare(c *outcome.Change, v *outcome.Visitors) {
	b.newcomers.Store(v.Newcomers())
	for _, t := range b.routes {
		t.removed.Store(slices.Contains(c.Removed, t.subject.Name))
	}
}

func (b *baseline) lastRead() time.Duration {
	if b == nil {
		return 0
	}
	return time.Duration(b.read.Load())
}

func (b *baseline) readings() (out []outcome.Reading) {
	b.read.Store(int64(clock()))
	var deferred map[outcome.Subject]outcome.Deferred
	if n := b.newcomers.Load(); n != nil {
		deferred = n.Deferred()
	}
	for _, t := range slices.Concat(b.listeners, b.routes, b.replies) {
		c := outcome.Counts{Served: t.served.Load(), Moved: t.moved.Load(), Begun: t.begun.Load()}
		for i := range c.Failed {
			c.Failed[i] = t.failed[i].Load()
		}
		if d, visited := deferred[t.subject]; visited || c.Total() > 0 {
			out = append(out, outcome.Reading{Subject: t.subject, Counts: c, Deferred: d})
		}
	}
	return out
}

// newBaseline returns a baseline whose routes and listeners start with the responses of the routes so far.
func newBaseline(id uint64, s *site, earlier *stats.Reading) *baseline {
	b := &baseline{id: id, file: s.file, table: s.routes}
	b.read.Store(int64(clock()))
	classes := make(map[string][6]uint64, len(earlier.Routes))
	for i := range earlier.Routes {
		classes[earlier.Routes[i].Name] = earlier.Routes[i].Classes
	}
	for i := range s.file.Listeners {
		b.listeners = append(b.listeners, &tally{subject: outcome.Subject{Kind: outcome.Listener, Name: s.file.Listeners[i].Name}})
		b.listeners[i].failed[outcome.Rejected].Store(earlier.HandshakesFailed + earlier.Refused[stats.BadRequest.String()]) // at most
	}
	for i := range s.file.Routes {
		t := &tally{subject: outcome.Subject{Kind: outcome.Route, Name: s.file.Routes[i].Name}}
		n := classes[t.subject.Name]
		if n == [6]uint64{n[0]} { // connections
			n = [6]uint64{2: n[0]}
		}
		t.addClasses(n)
		for j := 0; n != [6]uint64{} && j < len(b.listeners); j++ {
			if only := s.file.Routes[i].Listeners; only == nil || slices.Contains(only, j) {
				b.listeners[j].addClasses(n)
			}
		}
		b.routes = append(b.routes, t)
		b.replies = append(b.replies, &tally{subject: outcome.Subject{Kind: outcome.Replies, Name: t.subject.Name}})
	}
	return b
}

func (t *tally) addClasses(n [6]uint64) {
	t.served.Add(n[1] + n[2] + n[3])
	t.failed[outcome.Rejected].Add(n[4])
	t.failed[outcome.Error].Add(n[5] + n[0])
}

// talliesOf returns the tallies for a client of a listener; nil without a baseline. With described, the worker's query has its request.
func (w *worker) talliesOf(l *distconf.Listener, described bool) (o *tallies) {
	for i := range w.host.baselines {
		switch b := w.host.baselines[i].Load(); {
		case b == nil:
		case clock()-b.lastRead() > baselineLifetime:
			w.host.baselines[i].CompareAndSwap(b, nil)
		default:
			o = b.begin(l, &w.query, described, o)
		}
	}
	return o
}

// begin counts the start of a request, and prepends its tallies to next.
func (b *baseline) begin(l *distconf.Listener, q *route.Request, described bool, next *tallies) *tallies {
	index := b.formerListener(l)
	if index < 0 {
		return next
	}
	o := &tallies{baseline: b, listener: b.listeners[index], next: next}
	if described {
		former := &route.Request{Listener: index, Client: q.Client, ServerName: q.ServerName, ALPN: q.ALPN, Certificate: q.Certificate,
			WithoutTLS: q.WithoutTLS, Method: q.Method, Target: q.Target, Host: q.Host, Fields: q.Fields}
		former.LimitTime(matchOnLoop)
		switch i, _ := b.table.Match(former); {
		case former.Overrun():
		case i < 0, b.routes[i].removed.Load(): // it cannot be worse off, or that is intended
			return next
		default:
			o.route, o.replies = b.routes[i], b.replies[i]
			o.route.begun.Add(1)
			o.listener.begun.Add(1)
		}
	}
	return o
}

// formerListener returns the index of the listener that had the address of l, or otherwise its port; -1 if there is none.
func (b *baseline) formerListener(l *distconf.Listener) int {
	index := -1
	for i := range b.file.Listeners {
		if at := b.file.Listeners[i].Address; at == l.Address || index < 0 && at.Port() == l.Address.Port() {
			index = i
		}
	}
	return index
}

// setOrigin records the client, and the index of its listener.
func (rec *record) setOrigin(listener int, client netip.Addr, request bool) {
	rec.client, rec.visitor, rec.request = requestwatch.ClientOf(client), outcome.AddressOf(client), request
	if rec.seen != nil {
		rec.listener = rec.seen.Listeners[listener]
	}
}

// failure returns the outcome of a request. refused is as for [worker.completeRecord].
func (rec *record) failure(refused string) outcome.Failure {
	switch {
	case refused != "" && refused == stats.NoRoute.String():
		return outcome.Unrouted
	case rec.status/100 == 4, rec.route < 0 && refused != "":
		return outcome.Rejected
	case rec.status >= http.StatusInternalServerError, refused != "", rec.status == 0 && rec.request:
		return outcome.Error
	}
	return outcome.Success
}

// countForVerification counts a request for the baseline of later verifications, and for those in progress.
func (w *worker) countForVerification(rec *record, refused string) {
	f, awaitsReply := rec.failure(refused), !rec.request && rec.received > 0
	reply := outcome.Rejected // unlike an error, this only counts after earlier replies: some protocols have none
	if rec.sent > 0 {
		reply = outcome.Success
	}
	if rec.listener != nil && f != outcome.Unrouted && w.host.visitors.Add(rec.visitor, f) {
		rec.listener.Recent.Add(f)
		if rec.seen != nil && rec.route >= 0 {
			rec.seen.Routes[rec.route].Recent.Add(f)
			if awaitsReply {
				rec.seen.Routes[rec.route].RecentReplies.Add(reply)
			}
		}
	}
	for o := rec.tallies; o != nil; o = o.next {
		if f != outcome.Unrouted {
			o.baseline.count(o.listener, rec.visitor, f)
		}
		if o.route == nil {
			continue
		}
		o.baseline.count(o.route, rec.visitor, f)
		if rec.route >= 0 && rec.site.file.Routes[rec.route].Name != o.route.subject.Name {
			o.route.moved.Add(1)
		}
		if awaitsReply {
			o.baseline.count(o.replies, rec.visitor, reply)
		}
	}
}

// countFailedHandshake is like [worker.countForVerification], for a TLS handshake.
func (w *worker) countFailedHandshake(l *distconf.Listener, client netip.Addr) {
	rec := record{route: -1, status: http.StatusBadRequest, visitor: outcome.AddressOf(client), tallies: w.talliesOf(l, false)}
	for i := range w.site.file.Listeners {
		if w.site.file.Listeners[i].Name == l.Name {
			rec.listener = w.seen.Listeners[i]
		}
	}
	w.countForVerification(&rec, "")
}

func (b *baseline) count(t *tally, client outcome.Address, f outcome.Failure) {
	switch n := b.newcomers.Load(); {
	case n != nil && n.Defer(&t.subject, client, f):
	case f == outcome.Success:
		t.served.Add(1)
	default:
		t.failed[f].Add(1)
	}
}
