package siteview

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/pager/incident"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// reporter turns the surveys of a [Watcher] into events.
type reporter struct {
	site   *Reader
	events *events.Log
	watch  verdictWatch
	moves  takeovers
}

func newReporter(site *Reader, log *events.Log) *reporter {
	planned := func(group string) bool {
		role, _, _ := site.director.Roles.Of(group)
		return role.Planned
	}
	return &reporter{site: site, events: log, watch: verdictWatch{reported: admin.Healthy},
		moves: takeovers{holders: make(map[string]string), planned: planned}}
}

// report adds the events for a survey of a site with a number of real servers, of which out do not serve. It returns the time until the
// next one.
func (r *reporter) report(site *verdict.Site, servers int, out plannedwork.Servers, services incident.Services) (pause time.Duration) {
	v, c := new(verdict.Of(site)), site.Cluster
	r.site.o.Planned.observe(site.Now)
	work := plannedwork.Work{Stops: &r.site.o.Planned.stops, Cluster: c, Servers: out, Now: site.Now}
	if v.State == admin.Healthy && len(out) == 0 {
		work.Stops.Settle()
	}
	overdue := r.events.WarnOverdue(r.site.o.Planned.ExpectsDown)
	for _, x := range r.moves.events(c, v, site.Now) {
		r.events.Put(x, true)
	}
	e := evaluation{verdict: v, time: site.Now, starting: time.Since(r.site.start) < startGrace, sends: reportsVerdict(c),
		hasEvent: func(p *problem.Problem) bool { return hasOwnEvent(p, c, r.events) }, planned: work.Explains}
	if e.sends {
		r.watch.repeatUnsent(site.Now.Add(-2 * usualPause(servers)))
	}
	if changed := r.watch.step(&e); changed != nil {
		for _, x := range changed.events(v, c) {
			r.events.Put(x, e.sends)
		}
	}
	starting := (e.starting && !r.watch.settled) || v.State == admin.Undetermined
	pending := r.site.evaluateIncidents(&work, services, slices.Concat(v.Problems, v.Merged, r.moves.problems(site.Now)), starting)
	if r.moves.pending || overdue || pending {
		return verdictInterval
	}
	return r.watch.pause(v, servers)
}
