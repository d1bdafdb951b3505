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

// baseline counts requests by the listener and the route that they had before a change, while that is verified. Each request is then
// matched twice. All event loops share it.
type baseline struct {
	id                uint64
	file              *config.File
	table             *route.Table
	listeners, routes []*tally     // by their indexes in file
	read              atomic.Int64 // when it was last read; see clock
}

// tally is an [outcome.Reading] in progress.
type tally struct {
	subject       outcome.Subject
	served, moved atomic.Uint64
	failed        [outcome.Failures]atomic.Uint64
}

// tallies are where a request counts.
type tallies struct {
	listener *tally
	route    *tally // nil if it had none
	request  bool   // otherwise it is a connection, which has no status
}

// Outcomes returns the counts for a query, and false if its baseline has expired or was replaced.
func (p *Proxy) Outcomes(q *outcome.Query) (out []outcome.Reading, ok bool) {
	current := &p.workers[0].host.baseline
	if q.Start {
		p.mu.Lock()
		s := p.site
		p.mu.Unlock()
		current.Store(newBaseline(q.Baseline, s, p.Stats().Read().Routes))
	}
	b := current.Load()
	if b == nil || b.id != q.Baseline {
		return nil, false
	}
	b.read.Store(int64(clock()))
	for _, t := range slices.Concat(b.listeners, b.routes) {
		c := outcome.Counts{Served: t.served.Load(), Moved: t.moved.Load()}
		for i := range c.Failed {
			c.Failed[i] = t.failed[i].Load()
		}
		if c.Total() > 0 {
			out = append(out, outcome.Reading{Subject: t.subject, Counts: c})
		}
	}
	return out, true
}

// newBaseline returns a baseline whose routes start with their responses so far.
func newBaseline(id uint64, s *site, earlier []stats.Totals) *baseline {
	b := &baseline{id: id, file: s.file, table: s.routes}
	b.read.Store(int64(clock()))
	classes := make(map[string][6]uint64, len(earlier))
	for i := range earlier {
		classes[earlier[i].Name] = earlier[i].Classes
	}
	for i := range s.file.Listeners {
		b.listeners = append(b.listeners, &tally{subject: outcome.Subject{Kind: outcome.Listener, Name: s.file.Listeners[i].Name}})
	}
	for i := range s.file.Routes {
		t := &tally{subject: outcome.Subject{Kind: outcome.Route, Name: s.file.Routes[i].Name}}
		n := classes[t.subject.Name]
		if n == [6]uint64{n[0]} { // connections
			n = [6]uint64{2: n[0]}
		}
		t.served.Store(n[1] + n[2] + n[3])
		t.failed[outcome.Rejected].Store(n[4])
		t.failed[outcome.Error].Store(n[5] + n[0])
		b.routes = append(b.routes, t)
	}
	return b
}

// talliesOf returns the tallies for a client of a listener; nil without a baseline. With described, the worker's query has its request.
func (w *worker) talliesOf(l *config.Listener, described bool) *tallies {
	b := w.host.baseline.Load()
	if b == nil {
		return nil
	}
	if clock()-time.Duration(b.read.Load()) > baselineLifetime {
		w.host.baseline.CompareAndSwap(b, nil)
		return nil
	}
	index := b.formerListener(l)
	if index < 0 {
		return nil
	}
	o, q := &tallies{listener: b.listeners[index]}, &w.query
	if described {
		former := &route.Request{Listener: index, Client: q.Client, ServerName: q.ServerName, ALPN: q.ALPN, Certificate: q.Certificate,
			WithoutTLS: q.WithoutTLS, Method: q.Method, Target: q.Target, Host: q.Host, Fields: q.Fields}
		former.LimitTime(matchOnLoop)
		if i, _ := b.table.Match(former); i >= 0 && !former.Overrun() {
			o.route = b.routes[i]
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
		case t == nil:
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
}
