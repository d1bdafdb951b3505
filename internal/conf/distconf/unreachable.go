package distconf

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf"
)

// maxComparisons limits the search for unreachable routes to about one second.
const maxComparisons = 20_000_000

// survey follows the routes in order, and finds where each of them can match.
type survey struct {
	*reader
	open    [][]int    // by route: the listeners that it fits
	reached [][]int    // by route: those of them at which no earlier route hides it
	earlier routeIndex // the reachable routes so far
	guards  []int      // the restrictions so far
	left    int        // comparisons
}

// overlaps reports the routes that can never match or that lead around a restriction, and unused listeners and pools.
func (rd *reader) overlaps(listeners []conf.At[rawListener], pools []conf.At[rawPool]) {
	f := rd.file
	s := survey{reader: rd, open: make([][]int, len(f.Routes)), reached: make([][]int, len(f.Routes)), left: maxComparisons}
	served := make([]bool, len(f.Listeners))
	for i := range f.Routes {
		s.open[i] = f.matchingListeners(&f.Routes[i])
		for _, l := range s.open[i] {
			served[l] = true
		}
		s.visit(i)
	}
	s.checkTLS()
	for i, yes := range served {
		if w := &listeners[i]; !yes {
			rd.warn(w.Pos, label("listeners", i, w.V.Name, w.V.Port), "no route can match its requests or connections")
		}
	}
	for i, yes := range f.usedPools() {
		if !yes {
			rd.warn(pools[i].Pos, label("pools", i, pools[i].V.Name), "no route uses it")
		}
	}
}

func (s *survey) visit(i int) {
	r, from := &s.file.Routes[i], &s.origins[i]
	restricts := r.restricts()
	if len(s.open[i]) == 0 || restricts {
		s.checkListeners(i)
	}
	hiders := s.hiders(r, s.open[i])
	for k, l := range s.open[i] {
		if hiders[k] < 0 {
			s.reached[i] = append(s.reached[i], l)
		}
	}
	dead := len(s.reached[i]) == 0 && len(hiders) > 0
	switch {
	case s.closeHidden(i, r, hiders, dead):
	case dead && !from.closure && !s.origins[hiders[0]].closure:
		first := &s.origins[hiders[0]]
		s.warn(from.pos, from.place, "can never match: routes[%d] in line %d matches the same requests first", first.index, first.pos.Line)
	case !dead && restricts:
		s.checkAlternatives(i)
	}
	if !dead {
		s.checkConnections(i)
		s.earlier.add(r, i)
	}
	if restricts {
		s.guards = append(s.guards, i)
	}
}

// hiders returns, for each of the listeners, the first earlier route that takes all requests of r there; -1 if there is none.
func (s *survey) hiders(r *Route, listeners []int) []int {
	out := slices.Repeat([]int{-1}, len(listeners))
	if s.left <= 0 {
		return out
	}
	candidates := s.earlier.candidates(r)
	s.left -= len(candidates)
	for _, j := range candidates {
		if !s.file.Routes[j].hides(r) {
			continue
		}
		for k, l := range listeners {
			if out[k] < 0 && slices.Contains(s.open[j], l) {
				out[k] = j
			}
		}
		if !slices.Contains(out, -1) {
			break
		}
	}
	return out
}

// closeHidden reports and closes r, which is route i or a part of it, where an earlier route serves its requests without its restrictions.
// Unless r is dead at all listeners, only those that it names count. It reports whether there is any such listener.
func (s *survey) closeHidden(i int, r *Route, hiders []int, dead bool) (found bool) {
	f := s.file
	if !dead && len(r.Listeners) == 0 {
		return false
	}
	for k, j := range hiders {
		if j < 0 || !f.bypasses(&f.Routes[j], r, s.open[i][k], s.origins[i].closure) {
			continue
		}
		if first := &s.origins[j]; !s.origins[i].closure {
			s.unenforceable(i, "%s can never match, so its restriction would not apply: routes[%d] in line %d matches the same requests "+
				"first; move this route before that one", describePart(r, &f.Routes[i]), first.index, first.pos.Line)
		}
		s.closeMeant(j, r, &f.Routes[j], s.open[i][k:k+1], s.origins[i])
		found = true
	}
	return found
}

// bypasses reports whether first, which hides r, forwards requests at a listener without the restrictions of r.
func (f *File) bypasses(first, r *Route, listener int, closure bool) bool {
	if first.Pool < 0 {
		return false
	}
	if r.Rejects() {
		return r.restricts() && (!closure || r.hasPlace())
	}
	if l := &f.Listeners[listener]; l.Evades(first, r) || l.EvadesLimits(first, r) {
		return true
	}
	anybody := *r
	anybody.Clients, anybody.Certificate, anybody.Not = nil, nil, nil
	redundant := first.Pool == r.Pool && first.hasIdentity() && anybody.hides(first) // a longer list of the same permission precedes it
	return !redundant && !first.sameIdentity(r)
}

// describePart names the alternative of whole that part has.
func describePart(part, whole *Route) string {
	switch {
	case len(part.Paths) < len(whole.Paths):
		return "path " + part.Paths[0].String()
	case len(part.Hosts) < len(whole.Hosts):
		return "host " + part.Hosts[0].String()
	case len(part.ServerNames) < len(whole.ServerNames):
		return "server_name " + part.ServerNames[0].String()
	}
	return "the route"
}

// checkAlternatives applies [survey.closeHidden] to each element of the lists of paths and names of a restriction. An earlier route for
// exactly one of them is an exception that was written on purpose.
func (s *survey) checkAlternatives(i int) {
	r := &s.file.Routes[i]
	check := func(part *Route) {
		hiders := s.hiders(part, s.open[i])
		dead := !slices.Contains(hiders, -1)
		for k, j := range hiders {
			if j >= 0 && part.hides(&s.file.Routes[j]) {
				hiders[k] = -1
			}
		}
		s.closeHidden(i, part, hiders, dead)
	}
	eachAlternative(r, func(p *Route) *[]Path { return &p.Paths }, check)
	eachAlternative(r, func(p *Route) *[]Host { return &p.Hosts }, check)
	eachAlternative(r, func(p *Route) *[]Host { return &p.ServerNames }, check)
}

// eachAlternative calls visit with a copy of r for each element of one of its lists, if that has several.
func eachAlternative[T any](r *Route, list func(*Route) *[]T, visit func(*Route)) {
	all := *list(r)
	for i := 0; i < len(all) && len(all) > 1; i++ {
		part := *r
		*list(&part) = all[i : i+1]
		visit(&part)
	}
}

// checkListeners reports a route that fits no listener, and a restriction that one of the listeners that it names would skip.
func (s *survey) checkListeners(i int) {
	f, from := s.file, &s.origins[i]
	r, dead := &f.Routes[i], len(s.open[i]) == 0
	if !r.restricts() {
		s.warn(from.pos, from.place, "can never match: %s", f.unmatchedReason(r))
		return
	}
	if dead {
		s.unenforceable(i, "can never match, so its restriction would not apply: %s; change the route or the listener", f.unmatchedReason(r))
	}
	for l := range f.Listeners {
		at, named := &f.Listeners[l], slices.Contains(r.Listeners, l)
		if slices.Contains(s.open[i], l) {
			continue
		}
		switch unnamed := len(r.Listeners) == 0; {
		case dead && named:
		case dead && unnamed && at.Protocol.Requests():
		case named && !at.Protocol.Requests() && !r.ofHTTP():
			s.unenforceable(i, "listener %s has protocol %s, and would skip this restriction: remove that listener from the route, and "+
				"restrict it in a route with only client and answer: 403", at.Name, at.Protocol)
		default:
			continue
		}
		s.closeBefore(i, at.visiblePart(r), []int{l}, *from)
	}
}

// visiblePart returns r without the conditions that the listener cannot evaluate.
func (l *Listener) visiblePart(r *Route) *Route {
	out := Route{Clients: r.Clients, Percent: r.Percent, Salt: r.Salt}
	if l.Protocol.Requests() {
		out = *r
		out.WithoutTLS = false
	}
	out.Not = slices.DeleteFunc(slices.Clone(r.Not), func(n *Route) bool {
		return !l.Protocol.Requests() && !n.FitsConnections(l.TerminatesTLS())
	})
	out.ServerNames, out.ServerNameRegexp, out.ALPN = nil, nil, nil
	if l.Protocol == TLS || l.TerminatesTLS() {
		out.ServerNames, out.ServerNameRegexp, out.ALPN = r.ServerNames, r.ServerNameRegexp, r.ALPN
	} else if l.Protocol.Requests() && len(r.Hosts) == 0 {
		out.Hosts = r.ServerNames
	}
	return &out
}

// checkConnections reports and closes a route without listener through which the clients of a tcp or tls listener reach servers that
// are restricted for HTTP.
func (s *survey) checkConnections(i int) {
	f := s.file
	r := &f.Routes[i]
	if r.Pool < 0 || len(r.Listeners) > 0 {
		return
	}
	for _, l := range s.reached[i] {
		at := &f.Listeners[l]
		if at.Protocol.Requests() || (at.Protocol == TLS && !f.Pools[r.Pool].acceptsPassthrough()) {
			continue
		}
		const fix = "add listener: with the listeners that this route is meant for"
		if g := slices.IndexFunc(s.guards, func(g int) bool { return s.skips(l, g, i) }); g >= 0 {
			guard := &s.origins[s.guards[g]]
			s.unenforceable(i, "connections of listener %s would reach pool %s without the restriction of routes[%d] in line %d: "+fix,
				at.Name, f.Pools[r.Pool].Name, guard.index, guard.pos.Line)
		} else if h := slices.IndexFunc(s.reached[i], func(h int) bool { return f.Listeners[h].authenticatesUnlike(at) }); h >= 0 {
			s.unenforceable(i, "connections of listener %s would reach pool %s without the authentication of listener %s: "+fix,
				at.Name, f.Pools[r.Pool].Name, f.Listeners[s.reached[i][h]].Name)
		} else {
			continue
		}
		s.closeRoute(i, []int{l})
	}
}

// acceptsPassthrough reports whether the HTTP servers of a pool would complete a client's own handshake.
func (p *Pool) acceptsPassthrough() bool { return p.TLS != nil && p.TLS.Cert == "" }

// skips reports whether the connections of a listener that take a route evade the restriction of an earlier one.
func (s *survey) skips(listener, guard, route int) bool {
	f := s.file
	g := &f.Routes[guard]
	s.left--
	if s.left <= 0 || s.origins[guard].closure || slices.Contains(s.open[guard], listener) {
		return false
	}
	shared := func(l int) bool { return f.Listeners[l].Protocol.Requests() && slices.Contains(s.reached[route], l) }
	if g.Pool < 0 {
		return g.Rejects() && (len(s.open[guard]) == 0 || slices.ContainsFunc(s.open[guard], shared))
	}
	ofRequests := len(s.open[guard]) == 0 || slices.ContainsFunc(s.open[guard], func(l int) bool { return f.Listeners[l].Protocol.Requests() })
	return ofRequests && f.sharesServers(g.Pool, f.Routes[route].Pool)
}

// authenticatesUnlike reports whether l is a listener for requests that authenticates its users or restricts hosts, and other does not.
func (l *Listener) authenticatesUnlike(other *Listener) bool {
	if !l.Protocol.Requests() || other.requiresCertificate("") || len(other.CertificateHosts()) > 0 {
		return false
	}
	return l.Policy.authenticates() || len(l.CertificateHosts()) > 0
}
