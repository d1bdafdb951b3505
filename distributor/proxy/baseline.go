package proxy

import (
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/gossip/outcome"
)

// baselineLifetime is how long a baseline lasts after it was last read.
const baselineLifetime = 30 * time.Second

// maxBaselines limits the verifications that a distributor counts for at the same time.
const maxBaselines = 4

// baseline counts requests by the listener and the route that they had before a change, while that is verified. Each request is then
// matched twice. All event loops share it.
type baseline struct {
	id                uint64
	file              *config.File
	table             *route.Table
	listeners, routes []*tally     // by their indexes in file
	replies           []*tally     // of the routes' connections on which the client has sent data
	read              atomic.Int64 // when it was last read; see clock
}

// tally is an [outcome.Reading] in progress.
type tally struct {
	subject              outcome.Subject
	begun, served, moved atomic.Uint64
	failed               [outcome.Failures]atomic.Uint64
}

// tallies are where a request counts.
type tallies struct {
	listener *tally
	route    *tally   // nil if it had none
	request  bool     // otherwise it is a connection, which has no status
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
			return b.readings(), true
		}
	}
	return nil, false
}

func (b *baseline) lastRead() time.Duration {
	if b == nil {
		return 0
	}
	return time.Duration(b.read.Load())
}

func (b *baseline) readings() (out []outcome.Reading) {
	b.read.Store(int64(clock()))
	for _, t := range slices.Concat(b.listeners, b.routes, b.replies) {
		c := outcome.Counts{Served: t.served.Load(), Moved: t.moved.Load(), Begun: t.begun.Load()}
		for i := range c.Failed {
			c.Failed[i] = t.failed[i].Load()
		}
		if c.Total() > 0 {
			out = append(out, outcome.Reading{Subject: t.subject, Counts: c})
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
func (w *worker) talliesOf(l *config.Listener, described bool) (o *tallies) {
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
func (b *baseline) begin(l *config.Listener, q *route.Request, described bool, next *tallies) *tallies {
	index := b.formerListener(l)
	if index < 0 {
		return next
	}
	o := &tallies{listener: b.listeners[index], next: next}
	if described {
		former := &route.Request{Listener: index, Client: q.Client, ServerName: q.ServerName, ALPN: q.ALPN, Certificate: q.Certificate,
			WithoutTLS: q.WithoutTLS, Method: q.Method, Target: q.Target, Host: q.Host, Fields: q.Fields}
		former.LimitTime(matchOnLoop)
		if i, _ := b.table.Match(former); i >= 0 && !former.Overrun() {
			o.route, o.replies = b.routes[i], b.replies[i]
			o.route.begun.Add(1)
			o.listener.begun.Add(1)
		}
		o.request = len(q.Method) > 0
	}
	return o
}

// formerListener returns the index of the listener that had the address of l, or otherwise its port; -1 if there is none.
func (b *baseline) formerListener(l *config.Listener) int {
	index := -1
	for i := range b.file.Listeners {
		if at := b.file.Listeners[i].Address; at == l.Address || index < 0 && at.Port() == l.Address.Port() {
			index = i
		}
	}
	return index
}

// count adds the outcome of a request. refused is as for [worker.completeRecord].
func (o *tallies) count(rec *record, refused string) {
	for _, t := range [...]*tally{o.listener, o.route} {
		switch {
		case t == nil, o.route == nil && refused == stats.NoRoute.String(): // it had no route before either
		case t == o.route && refused == stats.NoRoute.String():
			t.failed[outcome.Unrouted].Add(1)
		case rec.status/100 == 4, rec.route < 0 && refused != "":
			t.failed[outcome.Rejected].Add(1)
		case rec.status >= http.StatusInternalServerError, refused != "", rec.status == 0 && o.request:
			t.failed[outcome.Error].Add(1)
		default:
			t.served.Add(1)
		}
	}
	if o.route != nil && rec.route >= 0 && rec.site.file.Routes[rec.route].Name != o.route.subject.Name {
		o.route.moved.Add(1)
	}
	switch {
	case o.route == nil, o.request, rec.received == 0:
	case rec.sent > 0:
		o.replies.served.Add(1)
	default: // unlike an error, this only counts after earlier replies: some protocols have none
		o.replies.failed[outcome.Rejected].Add(1)
	}
	if o.next != nil {
		o.next.count(rec, refused)
	}
}
