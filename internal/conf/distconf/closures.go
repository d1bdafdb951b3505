package distconf

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/drover-lb/drover/internal/conf"
)

// A closure is a route that the parser inserts for an unenforceable restriction. It rejects what the restriction was meant for.

// origin is the route of the file from which an element of [File.Routes] was made.
type origin struct {
	index   int
	pos     conf.Pos
	place   string
	closure bool
}

// closure is a route that waits for [reader.insertClosures].
type closure struct {
	before int // index in File.Routes
	route  Route
	origin origin
}

// enforce reports the restrictions that would not apply, and closes what they were meant for. The file must be free of errors.
func (rd *reader) enforce(raw *rawFile) {
	for i := range raw.Routes.V {
		w := &raw.Routes.V[i]
		rd.origins = append(rd.origins, origin{index: i, pos: w.Pos, place: label("routes", i, w.V.Name)})
	}
	omitted := rd.closeEmptyKeys(raw)
	rd.insertClosures(omitted)
	rd.overlaps(raw.Listeners.V, raw.Pools.V)
	rd.insertClosures(nil)
	rd.file.Warnings = append(rd.file.Warnings, rd.Restrictions()...)
}

// unenforceable reports a restriction of the route with an index in [File.Routes].
func (rd *reader) unenforceable(route int, format string, args ...any) {
	o := &rd.origins[route]
	rd.In("%s", o.place).Unenforceable(o.pos, "", format, args...)
}

// closeBefore rejects what matches the conditions of r at some listeners, before the route with an index in [File.Routes].
func (rd *reader) closeBefore(route int, r *Route, listeners []int, from origin) {
	if len(listeners) == 0 {
		return
	}
	from.closure = true
	rd.closures = append(rd.closures, closure{route, Route{
		Listeners: listeners, Clients: r.Clients, ServerNames: r.ServerNames, ALPN: r.ALPN, ServerNameRegexp: r.ServerNameRegexp,
		WithoutTLS: r.WithoutTLS, Hosts: r.Hosts, Paths: r.Paths, Methods: r.Methods, Headers: r.Headers, Cookies: r.Cookies,
		Queries: r.Queries, Certificate: r.Certificate, Not: r.Not, Percent: r.Percent, Salt: r.Salt,
		Pool: -1, Answer: &Answer{Status: http.StatusForbidden},
	}, from})
}

// closeRoute rejects everything that a route would get at some listeners.
func (rd *reader) closeRoute(route int, listeners []int) {
	rd.closeBefore(route, &rd.file.Routes[route], listeners, rd.origins[route])
}

// closeMeant rejects what r, which can never match, was meant to restrict. instead is the route that gets these requests; it may be nil.
func (rd *reader) closeMeant(route int, r, instead *Route, listeners []int, from origin) {
	meant := *r
	switch exposed := instead != nil && rd.file.sharesServers(r.Pool, instead.Pool); {
	case r.Pool < 0:
	case r.hasPlace() || exposed: // the conditions on clients were meant to keep all others out
		meant.Clients, meant.Certificate = nil, nil
		if r.Policy == nil {
			meant.Not = slices.DeleteFunc(slices.Clone(r.Not), (*Route).hasIdentity)
		}
	case r.Policy == nil: // nobody reaches its pool
		return
	}
	rd.closeBefore(route, &meant, listeners, from)
}

// insertClosures adds the waiting closures to the routes, and removes the routes whose indexes are in omitted.
func (rd *reader) insertClosures(omitted map[int]bool) {
	if len(rd.closures)+len(omitted) == 0 {
		return
	}
	slices.SortStableFunc(rd.closures, func(a, b closure) int { return cmp.Compare(a.before, b.before) })
	routes, origins, waiting := rd.file.Routes, rd.origins, rd.closures
	rd.file.Routes, rd.origins, rd.closures = nil, nil, nil
	for i := range routes {
		for ; len(waiting) > 0 && waiting[0].before == i; waiting = waiting[1:] {
			c := &waiting[0]
			rd.closed++
			c.route.Name = fmt.Sprintf("closed #%d", rd.closed)
			rd.file.Routes, rd.origins = append(rd.file.Routes, c.route), append(rd.origins, c.origin)
		}
		if !omitted[i] {
			rd.file.Routes, rd.origins = append(rd.file.Routes, routes[i]), append(rd.origins, origins[i])
		}
	}
}
