package proxy

import (
	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// excerpts are small sites with one listener, route or server of a previous one, at index 0. Tunnels and responses can last for days, and
// each would otherwise keep a whole configuration in memory. They choose no further server, so they need nothing else.
type excerpts struct {
	sites map[excerptKey]*site
	watch func(*site) // connects the callbacks of its pool
}

// excerptKey has the indexes of the copied parts; -1: none.
type excerptKey struct {
	site                          *site
	listener, route, pool, member int
}

// releaseSites moves the tunnels and the responses in progress to excerpts, after a reload.
func (w *worker) releaseSites(watch func(*site)) {
	e := excerpts{map[excerptKey]*site{}, watch}
	w.eachSpliced(func(f *directFlow) { e.move(&f.attempt) })
	w.Each(func(h loop.Handler) {
		switch h := h.(type) {
		case *side:
			if h.sides[1].conn.Connected() {
				e.move(h.attempt)
			}
		case *http1Downstream:
			if h.current != nil && h.current.responding {
				e.move(&h.current.trip.attempt)
			}
		case *http2Session:
			h.eachStream(func(s *http2Downstream) {
				if s.exchange.responding {
					e.move(&s.exchange.trip.attempt)
				}
			})
		}
	})
}

// move replaces the references of an attempt, and of its record, exchange and client.
func (e *excerpts) move(a *attempt) {
	if a.server == nil {
		return
	}
	c, rec := a.client, a.record
	for _, ref := range [...]**listener{&c.listener, &c.counted} {
		if ln := *ref; ln != nil && ln.site != c.w.site { // it was removed, and its clients were dismissed
			*ref = &listener{Listener: &loop.Listener{Address: ln.Address}, site: e.of(excerptKey{ln.site, ln.index, -1, -1, -1})}
		}
	}
	if a.site.sessions == nil { // already an excerpt
		return
	}
	if seen := rec.targetSeen; seen != nil {
		rec.targetSeen = &stats.Site{Pools: []*stats.Requests{seen.Pools[a.pool]}, Servers: [][]*stats.Requests{{seen.Servers[a.pool][a.member]}}}
	}
	a.poolRef, a.member = poolRef{site: e.of(excerptKey{a.site, -1, -1, a.pool, a.member})}, 0
	if rec.site != nil {
		seen := rec.seen
		rec.seen = nil
		if seen != nil && rec.route >= 0 {
			rec.seen = &stats.Site{Routes: []*stats.Requests{seen.Routes[rec.route]}}
		}
		rec.site, rec.route = e.of(excerptKey{rec.site, -1, int(rec.route), -1, -1}), min(rec.route, 0)
		rec.target, rec.member = a.poolRef, 0
	}
	if t, ok := a.owner.(*roundTrip); ok {
		x := t.requester.(*exchange)
		x.site = e.of(excerptKey{x.site, x.listenerIndex, -1, -1, -1})
		x.listener, x.listenerIndex, x.route = &x.site.file.Listeners[0], 0, nil
		if rec.site != nil { // otherwise a tunnel has taken over
			x.route = &rec.site.file.Routes[0]
		}
		if x.mirror != nil && x.mirror.over {
			x.mirror = nil
		}
	}
}

func (e *excerpts) of(k excerptKey) *site {
	if s := e.sites[k]; s != nil {
		return s
	}
	s, from := &site{file: new(distconf.File)}, k.site
	e.sites[k] = s
	switch {
	case k.listener >= 0:
		s.file.Listeners = []distconf.Listener{from.file.Listeners[k.listener]}
		s.identity = &identityFields{names: from.identity.names, restrictsPaths: []bool{from.identity.restrictsPaths[k.listener]}}
	case k.route >= 0:
		s.file.Routes = []distconf.Route{from.file.Routes[k.route]}
	case k.pool >= 0:
		s.file.Pools = []distconf.Pool{from.file.Pools[k.pool]}
		p := &s.file.Pools[0]
		p.Servers = []distconf.Server{p.Servers[k.member]}
		s.pools, s.queues = []*balance.Pool{from.pools[k.pool].Excerpt(p, k.member)}, []*queue{from.queues[k.pool]}
		e.watch(s)
	}
	return s
}

// detach returns a removed pool in a site of its own, from which its remaining requests can still choose servers.
func (p poolRef) detach() poolRef {
	s := &site{
		file: &distconf.File{Pools: []distconf.Pool{*p.config()}}, queues: []*queue{p.queue()}, sessions: []*sessions{p.site.sessions[p.pool]},
		files: &files{tls: &siteTLS{pools: []*upstreamTLS{p.site.files.tls.pools[p.pool]}}},
	}
	s.pools = []*balance.Pool{balance.New(&s.file.Pools[0], p.balancer())}
	return poolRef{site: s}
}
