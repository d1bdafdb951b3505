package requestwatch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

// maxNames limits the routes and real servers that a message lists.
const maxNames = 4

// Watcher evaluates samples that are about a second apart. The zero value is ready for use.
type Watcher struct {
	windows map[Subject]*window
	pools   map[string]*pool // "": any
	// refused has the last failure of the routes whose pool has no real server in service.
	refused  map[Subject]time.Time
	critical []string // routes
}

// Evaluate adds samples, and returns the problems. serving has the real servers in service, by pool: checks explain the others.
func (w *Watcher) Evaluate(samples Samples, serving map[string][]string, now time.Time) (out []problem.Problem) {
	w.add(samples, now)
	w.critical = nil
	subjects := make(map[string][]Subject) // by pool
	for of, x := range w.windows {
		explained := of.Pool != "" && len(serving[of.Pool]) == 0 || of.Server != "" && !slices.Contains(serving[of.Pool], of.Server)
		if explained && of.Route != "" {
			w.refused[of] = x.lastFailure
		}
		if _, configured := samples[of]; explained || !configured || x.expire(now) {
			delete(w.windows, of)
		} else {
			subjects[of.Pool] = append(subjects[of.Pool], of)
		}
	}
	for of, last := range w.refused {
		if _, configured := samples[of]; configured && len(serving[of.Pool]) == 0 && now.Sub(last) < trendAge {
			w.critical = append(w.critical, of.Route)
		} else {
			delete(w.refused, of)
		}
	}
	maps.DeleteFunc(w.pools, func(name string, _ *pool) bool { return name != "" && len(serving[name]) == 0 })
	for _, name := range slices.Sorted(maps.Keys(subjects)) {
		slices.SortFunc(subjects[name], func(a, b Subject) int { return cmp.Or(cmp.Compare(a.Route, b.Route), cmp.Compare(a.Server, b.Server)) })
		out = append(out, w.problemsOf(name, subjects[name], serving[name])...)
	}
	for i := range out {
		p := &out[i]
		p.AllClients = p.Severity == problem.Critical && p.Server == "" && w.servesNobody(p.Pool, samples)
	}
	return out
}

// servesNobody reports whether all routes to a pool fail, and have served no request since.
func (w *Watcher) servesNobody(pool string, configured Samples) bool {
	for of := range configured {
		if of.Pool != pool || of.Route == "" {
			continue
		}
		if x := w.windows[of]; x == nil || x.servesSome() {
			return false
		}
	}
	return pool != ""
}

// CriticalRoutes returns the routes whose requests failed at the last evaluation because of a critical problem. That includes a pool
// without real servers in service.
func (w *Watcher) CriticalRoutes() []string {
	return slices.Compact(slices.Sorted(slices.Values(w.critical)))
}

func (w *Watcher) add(samples Samples, now time.Time) {
	if w.windows == nil {
		w.windows, w.pools, w.refused = make(map[Subject]*window), map[string]*pool{"": {}}, make(map[Subject]time.Time)
	}
	growth := make(map[*pool]outcome.Share)
	for of, s := range samples {
		if s == nil {
			continue
		}
		if w.pools[of.Pool] == nil {
			w.pools[of.Pool] = new(pool)
		}
		p, all := w.pools[of.Pool], w.pools[""]
		for client := range s.counts {
			if s.counts[client][Served] > 0 {
				p.served[client], all.served[client] = now, now
			}
		}
		s.at, s.earlier = now, p.total
		if of.Server != "" {
			growth[p] = growth[p].Plus(s.total.failures())
		}
		if s.total.failures().Failed > 0 && w.windows[of] == nil {
			w.windows[of] = new(window)
		}
	}
	for p, n := range growth {
		p.total = p.total.Plus(n)
	}
	for of, x := range w.windows {
		if s := samples[of]; s != nil {
			x.add(of, s, w.pools[of.Pool])
		}
	}
}

// problemsOf names the real servers that fail if others of the pool work, and otherwise the routes.
func (w *Watcher) problemsOf(pool string, subjects []Subject, serving []string) (out []problem.Problem) {
	var servers []string
	standsOut := false
	for _, of := range subjects {
		switch x := w.windows[of]; {
		case of.Server != "" && (x.unanswered.raised || x.standsOut):
			servers, standsOut = append(servers, of.Server), standsOut || x.standsOut
		case of == Subject{} && x.unanswered.raised: // their share is unknown
			out = append(out, problem.ClientsFailing.New(problem.Details{Severity: problem.Degraded, Text: "connections of clients are closed",
				Cause: x.cause.Text, Fix: x.cause.Fix}))
		}
	}
	var routes, others []string
	severity := problem.Degraded
	for _, of := range subjects {
		switch x := w.windows[of]; {
		case of.Route == "":
		case x.unanswered.raised, x.failing.raised && standsOut:
			routes, severity = append(routes, of.Route), problem.Critical
		default:
			others = append(others, of.Route)
		}
	}
	w.critical = append(w.critical, routes...)
	if len(routes) == 0 || len(servers) > 0 && w.anyWorks(pool, serving) {
		for _, name := range servers {
			d := problem.Details{Severity: severity, Pool: pool, Server: name, Text: "real server " + name + " of " + pool + " fails its clients"}
			out = append(out, problem.ClientsFailing.New(w.windows[Subject{Pool: pool, Server: name}].explain(d)))
		}
	} else {
		d := problem.Details{Pool: pool, Text: routesFail(routes, servers, pool)}
		out = append(out, problem.ClientsFailing.New(w.windows[Subject{Pool: pool, Route: routes[0]}].explain(d)))
	}
	return append(out, w.applicationErrors(pool, others, serving)...)
}

// anyWorks reports whether one of the real servers of a pool has no fault of its own.
func (w *Watcher) anyWorks(pool string, servers []string) bool {
	return slices.ContainsFunc(servers, func(name string) bool {
		x := w.windows[Subject{Pool: pool, Server: name}]
		return x == nil || !x.unanswered.raised && !x.standsOut && 100*x.recent.share(Failed).Ratio() < minPercent
	})
}

func routesFail(routes, servers []string, pool string) string {
	text := "clients of route " + phrase.List(routes, maxNames) + " fail"
	if len(servers) > 0 {
		text += " at " + phrase.List(servers, maxNames) + " of pool " + pool
	}
	return text
}

// applicationErrors returns a problem for each level of 5xx that some routes of a pool have reached.
func (w *Watcher) applicationErrors(pool string, routes, serving []string) (out []problem.Problem) {
	for _, level := range levels {
		var names []string
		var sum outcome.Share
		for _, name := range routes {
			if severity, n := w.windows[Subject{Pool: pool, Route: name}].errors.severity(); severity == level.severity {
				names, sum = append(names, name), sum.Plus(n)
			}
		}
		if len(names) == 0 {
			continue
		}
		// A lasting problem has no counts, because each change of its text is sent to all nodes.
		d := problem.Details{Severity: level.severity, Pool: pool, Text: "some " + routesFail(names, nil, pool),
			Cause: fmt.Sprintf("pool %s responds to more than %.0f %% of the requests with status 5xx", pool, 100*level.share),
			Fix:   "read the log of the application"}
		if level.severity == problem.Critical {
			servers := slices.DeleteFunc(slices.Clone(serving), func(name string) bool {
				x := w.windows[Subject{Pool: pool, Server: name}]
				return x == nil || !x.failing.raised
			})
			d.Text, d.Cause, w.critical = routesFail(names, servers, pool), describe(sum, serverError), append(w.critical, names...)
		}
		out = append(out, problem.ClientsFailing.New(d))
	}
	return out
}
