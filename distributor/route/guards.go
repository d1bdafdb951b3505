package route

import (
	"bytes"
	"slices"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// guards find the requests of a listener that match an open route, although their server may take them for those of a restricted one.
type guards struct {
	listener *distconf.Listener
	// paths has the restrictions with paths, in their canonical spellings. respelled has those that the file spells differently, which are
	// the only ones that a canonical path can evade.
	paths, respelled guardList
	names            guardList       // the restrictions with server names
	exclusions       map[int][]entry // by route: its groups of not that have paths, in canonical spelling
	certified        []distconf.Host // hosts that need a client certificate at other listeners
}

// guardList is a [list] that may be empty.
type guardList struct {
	list
	earliest int // the lowest index of a route; -1 if there is none
}

func newGuardList(all []entry) guardList {
	if len(all) == 0 {
		return guardList{earliest: -1}
	}
	return guardList{newList(all), all[0].index}
}

// precedes reports whether the list has a route before the one with an index.
func (l *guardList) precedes(route int) bool { return l.earliest >= 0 && l.earliest < route }

// guardBuilder has what the guards of all listeners share.
type guardBuilder struct {
	file      *distconf.File
	canonical map[*distconf.Route]canonicalRoute
	certified []distconf.Host
	overrides bool // a route has a policy, which may be weaker than that of its listener
}

type canonicalRoute struct {
	entry   entry
	differs bool
}

func newGuardBuilder(f *distconf.File) *guardBuilder {
	b := &guardBuilder{file: f, canonical: map[*distconf.Route]canonicalRoute{}}
	for i := range f.Listeners {
		b.certified = append(b.certified, f.Listeners[i].CertificateHosts()...)
	}
	b.overrides = slices.ContainsFunc(f.Routes, func(r distconf.Route) bool { return r.Policy != nil })
	return b
}

// guardOf returns a route or a group of its exclusions with the canonical spellings of its paths.
func (b *guardBuilder) guardOf(r *distconf.Route, index int) canonicalRoute {
	c, known := b.canonical[r]
	if !known {
		own := *r
		own.Paths, c.differs = canonicalPaths(r.Paths)
		c.entry = entry{Route: &own, index: index, share: share(r.Percent), filter: newPrefilter(own.Paths), guard: true}
		b.canonical[r] = c
	}
	return c
}

// build returns the guards of a listener, or nil if it needs none.
func (b *guardBuilder) build(listener int) *guards {
	f := b.file
	g := &guards{listener: &f.Listeners[listener], exclusions: map[int][]entry{}}
	if !g.listener.Protocol.Requests() {
		return nil
	}
	var paths, respelled, names []entry
	inherits := g.listener.Policy != nil && b.overrides
	for i := range f.Routes {
		r := &f.Routes[i]
		if !(&entry{Route: r}).listens(listener) {
			continue
		}
		if groups := b.exclusionsOf(r, i); groups != nil {
			g.exclusions[i] = groups
		}
		if restricts := r.Rejects() || r.Policy != nil || inherits; !restricts {
			continue
		}
		if len(r.Paths) > 0 && f.Fits(r, listener) {
			c := b.guardOf(r, i)
			paths = append(paths, c.entry)
			if c.differs {
				respelled = append(respelled, c.entry)
			}
		}
		if len(r.ServerNames) > 0 || r.ServerNameRegexp != nil {
			names = append(names, b.guardOf(r, i).entry)
		}
	}
	g.paths, g.respelled, g.names = newGuardList(paths), newGuardList(respelled), newGuardList(names)
	if auth := g.listener.ClientAuth; auth == nil || auth.Optional {
		g.certified = b.certified
	}
	if len(paths)+len(names)+len(g.exclusions)+len(g.certified) == 0 {
		return nil
	}
	return g
}

func (b *guardBuilder) exclusionsOf(r *distconf.Route, index int) (groups []entry) {
	for _, n := range r.Not {
		if len(n.Paths) > 0 && r.Pool >= 0 {
			e := b.guardOf(n, index).entry
			e.group = true
			groups = append(groups, e)
		}
	}
	return groups
}

// check returns why a request must not take the route that matches it, or None. path is one interpretation of its path.
func (g *guards) check(t *Table, r *Request, path []byte, route int) Refusal {
	taken := &t.routes[route]
	if taken.Pool < 0 {
		return None
	}
	r.original = path
	if g.respells(t, r, path, route) {
		return AmbiguousPath
	}
	if !g.names.precedes(route) && len(g.certified) == 0 {
		return None
	}
	secure := g.listener.TerminatesTLS()
	if !secure && (len(taken.Listeners) > 0 || isChallenge(r.path)) { // the file states that this listener serves it
		return None
	}
	if len(taken.Listeners) == 0 && anyHost(g.certified, r.host) && g.unverified(r) {
		return OtherListener
	}
	switch {
	case !g.names.precedes(route) || !g.evadesByName(t, r, path, route):
		return None
	case secure:
		return Misdirected
	}
	return OtherListener
}

// unverified reports whether a request has no certificate, and the listener has no setting for its host that would allow that.
func (g *guards) unverified(r *Request) bool {
	presented := r.Certificate != nil && !r.Certificate.Matches(&distconf.CertificateCondition{Absent: true})
	return !presented && g.listener.ClientAuthFor(r.host) == g.listener.ClientAuth
}

// limited returns the route whose limits another spelling of the path would meet, if it can serve the request as well, and otherwise the
// given one. Unlike a password, a limit is no reason to reject /Login or /login/, which may be the application's own spelling.
func (g *guards) limited(t *Table, r *Request, path []byte, route int) int {
	if !g.paths.precedes(route) {
		return route
	}
	candidates := g.candidates(path)
	if !candidates.precedes(route) {
		return route
	}
	taken := &t.routes[route]
	for _, spelling := range r.spellings(path) {
		i := candidates.first(r, spelling)
		if i < 0 || i >= route {
			continue
		}
		meant := &t.routes[i]
		alike := meant.Pool == taken.Pool && !meant.ChangesPath() && !taken.ChangesPath()
		if alike && g.listener.EvadesLimits(taken, meant) && !g.listener.Evades(meant, taken) {
			return i
		}
	}
	return route
}

// candidates returns the restrictions that another spelling of a path could meet.
func (g *guards) candidates(path []byte) *guardList {
	if isCanonical(path) {
		return &g.respelled
	}
	return &g.paths
}

// respells reports whether another spelling of the path would meet a restriction that the route lacks.
func (g *guards) respells(t *Table, r *Request, path []byte, route int) bool {
	excludes := len(t.routes[route].Not) > 0 && g.exclusions[route] != nil
	if !excludes && !g.paths.precedes(route) {
		return false
	}
	candidates := g.candidates(path)
	if !excludes && !candidates.precedes(route) {
		return false
	}
	for _, spelling := range r.spellings(path) {
		if g.evades(t, r, candidates, spelling, route) || g.evadesExclusion(t, r, spelling, route) {
			return true
		}
	}
	return false
}

// spellings returns the canonical spelling of a path; if that has a final slash, also without it.
func (r *Request) spellings(path []byte) [][]byte {
	r.canonical[0], _ = appendCanonical(r.canonical[0][:0], path)
	trimmed, slash := bytes.CutSuffix(r.canonical[0], []byte("/"))
	if !slash || len(trimmed) == 0 {
		return r.canonical[:1]
	}
	r.canonical[1] = trimmed
	return r.canonical[:]
}

// climbsOut reports whether a decoded path leaves a route through a disguised dot segment, such as "%2e%2e" after a second decoding, and
// so reaches what that route must not serve.
func (t *Table) climbsOut(r *Request, path []byte, route int) bool {
	suspicious := bytes.Contains(path, []byte("..")) || bytes.IndexByte(path, '%') >= 0
	if route < 0 || !suspicious || hasDots(path) {
		return false
	}
	var climbs bool
	r.canonical[0], climbs = appendCanonical(r.canonical[0][:0], path)
	if !climbs || t.routes[route].Pool < 0 {
		return false
	}
	meant := t.listeners[r.Listener].first(r, r.canonical[0])
	return meant < 0 || t.settings[r.Listener].Evades(&t.routes[route], &t.routes[meant])
}

// evades reports whether one of the candidates precedes the route, matches, and has a restriction that the route lacks.
func (g *guards) evades(t *Table, r *Request, candidates *guardList, path []byte, route int) bool {
	if !candidates.precedes(route) {
		return false
	}
	meant := candidates.first(r, path)
	return meant >= 0 && meant < route && g.listener.Evades(&t.routes[route], &t.routes[meant])
}

// evadesExclusion reports whether the route excludes a spelling of the path, and no later route would serve that as freely.
func (g *guards) evadesExclusion(t *Table, r *Request, path []byte, route int) bool {
	groups := g.exclusions[route]
	for i := range groups {
		if groups[i].mismatch(r, path) != Fits {
			continue
		}
		meant := t.listeners[r.Listener].first(r, path)
		if meant == route { // the file spells the path differently, so the next restriction or route stands for its route
			meant = max(g.paths.first(r, path), route+1)
		}
		if meant < 0 || meant == len(t.routes) {
			return !t.routes[route].Protects() // otherwise the exclusion is an exemption
		}
		return g.listener.Evades(&t.routes[route], &t.routes[meant])
	}
	return false
}

// evadesByName reports whether a restriction would apply if the client had sent the host of the request as its server name.
func (g *guards) evadesByName(t *Table, r *Request, path []byte, route int) bool {
	if bytes.EqualFold(r.host, r.ServerName) {
		return false
	}
	sent, evades := r.ServerName, false
	r.ServerName = r.host
	for _, spelling := range r.spellings(path) {
		evades = evades || g.evades(t, r, &g.names, spelling, route)
	}
	r.ServerName = sent
	return evades
}

// isChallenge reports whether a path is that of an http-01 challenge (RFC 8555, section 8.3), for which a CA connects without TLS.
func isChallenge(path []byte) bool {
	token, ok := bytes.CutPrefix(path, []byte("/.well-known/acme-challenge/"))
	return ok && !bytes.ContainsAny(token, "/.%;")
}
