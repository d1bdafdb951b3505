package distconf

import (
	"crypto/tls"
	"slices"

	"github.com/drover-lb/drover/internal/conf"
)

// Keys that restrict, and must not be empty. A template with an unset variable writes them so.
var (
	conditionKeys = []string{
		"listener", "client", "server_name", "server_name_regexp", "alpn", "without_tls", "host", "path", "method", "header", "cookie",
		"query", "client_certificate", "not", "percent",
	}
	policyKeys   = []string{"basic_auth", "forward_auth", "rate_limit"}
	listenerKeys = []string{"client_auth", "max_connections_per_client", "header_limit"}
	otherKeys    = []string{"max_body_size", "min_tls_version"} // their strictest value applies
)

// clearEmptyKeys makes all spellings of an empty restriction equal to a missing key, which no parser rejects.
func clearEmptyKeys(raw *rawFile) {
	for i := range raw.Listeners.V {
		conf.ClearEmpty(&raw.Listeners.V[i].V, policyKeys, listenerKeys, otherKeys)
	}
	for i := range raw.Routes.V {
		w := &raw.Routes.V[i].V
		conf.ClearEmpty(w, conditionKeys, policyKeys, otherKeys)
		for j := range w.Not {
			conf.ClearEmpty(&w.Not[j].V, conditionKeys)
		}
	}
}

// closeEmptyKeys reports and closes the restrictions that have no value, or a value that nothing matches. It returns the indexes of the
// routes that must be omitted.
func (rd *reader) closeEmptyKeys(raw *rawFile) (omitted map[int]bool) {
	f := rd.file
	for i := range raw.Listeners.V {
		w := &raw.Listeners.V[i].V
		rd.closeListener(rd.In("%s", label("listeners", i, w.Name, w.Port)), &raw.Listeners.V[i], i, raw.Routes.V)
	}
	unverified := make([]bool, len(f.Pools)) // their servers are not authenticated as written
	for i := range raw.Pools.V {
		w := &raw.Pools.V[i].V
		r := rd.In("%s", label("pools", i, w.Name))
		verifies := f.Pools[i].TLS != nil && !f.Pools[i].TLS.Insecure
		unverified[i] = r.RejectEmpty(w.Empty, "tls") || (verifies && r.In("tls").RejectEmpty(w.TLS.V.Empty, "ca"))
	}
	omitted = make(map[int]bool)
	left, anyUnverified := maxComparisons, slices.Contains(unverified, true)
	for i := range raw.Routes.V {
		w, route, r := &raw.Routes.V[i].V, &f.Routes[i], rd.In("%s", rd.origins[i].place)
		conditions, policy := emptyConditions(r, w, route), emptyPolicy(r, w.Empty, w.policy())
		limitEmptyBodySize(r, w.Empty, &route.Policy)
		rd.closeMistakes(r, w, i)
		switch {
		case policy || (anyUnverified && f.usesAny(route, unverified)):
			rd.closeRoute(i, f.matchingListeners(route))
		case !conditions:
		case route.Pool >= 0 && !route.Protects() && f.hidesLater(i, &left):
			omitted[i] = true // nobody is admitted, and a closure would take the requests of other routes
		default:
			rd.closeRoute(i, f.matchingListeners(route))
		}
	}
	return omitted
}

// usesAny reports whether a route may send requests to one of the marked pools.
func (f *File) usesAny(r *Route, pools []bool) bool {
	if r.Pool >= 0 && pools[r.Pool] {
		return true
	}
	if r.Mirror != nil && pools[r.Mirror.Pool] {
		return true
	}
	for i := range f.Listeners {
		if p := f.Listeners[i].policyOf(r); p.needsApproval() && pools[p.ForwardAuth.Pool] && f.Fits(r, i) {
			return true
		}
	}
	return false
}

// hidesLater reports whether a route takes all requests of a later one at a listener. left limits the comparisons.
func (f *File) hidesLater(route int, left *int) bool {
	r := &f.Routes[route]
	listeners := f.matchingListeners(r)
	for i := route + 1; i < len(f.Routes) && *left > 0; i++ {
		*left--
		if later := &f.Routes[i]; r.hides(later) && slices.ContainsFunc(listeners, func(l int) bool { return f.Fits(later, l) }) {
			return true
		}
	}
	return false
}

// emptyConditions reports the empty conditions of a route, and whether there are any. It removes the exclusions that have one.
func emptyConditions(r *conf.Reader, w *rawRoute, route *Route) bool {
	found := r.RejectEmpty(w.Empty, conditionKeys...)
	if empty := w.ClientCertificate.V.Empty; empty != nil {
		found = r.In("client_certificate").RejectEmpty(empty, "present", "subject", "issuer", "fingerprint") || found
	}
	for kind, list := range [...]oneOrMore[rawField]{w.Header, w.Cookie, w.Query} {
		key := [...]string{"header", "cookie", "query"}[kind]
		for i := range list {
			keys := []string{"prefix", "regexp", "present"}
			if !list[i].V.Exact.Set { // "" is a value
				keys = append(keys, "exact")
			}
			found = r.In("%s", key).RejectEmpty(list[i].V.Empty, keys...) || found
		}
	}
	for _, v := range w.Client {
		if !v.Set { // the others apply
			r.Unenforceable(v.Pos, "client", "has an empty element: write an address, or remove the element")
		}
	}
	for i := len(w.Not) - 1; i >= 0; i-- {
		if emptyConditions(r.In("not"), w.Not[i].V.route(), route.Not[i]) {
			route.Not, found = slices.Delete(route.Not, i, i+1), true
		}
	}
	return found
}

// emptyPolicy reports the empty keys of a policy, and whether there are any.
func emptyPolicy(r *conf.Reader, empty conf.EmptyKeys, w rawPolicy) bool {
	return r.RejectEmpty(empty, policyKeys...) || emptyUsers(r, w)
}

func emptyUsers(r *conf.Reader, w rawPolicy) bool {
	return w.basicAuth.Set && !w.basicAuth.V.UsersFile.Set && r.In("basic_auth").RejectEmpty(w.basicAuth.V.Empty, "users")
}

// limitEmptyBodySize reports an empty max_body_size, and replaces it with the smallest limit.
func limitEmptyBodySize(r *conf.Reader, empty conf.EmptyKeys, p **Policy) {
	if r.RejectEmpty(empty, "max_body_size") {
		if *p == nil {
			*p = new(Policy)
		}
		(*p).MaxBody = new(int64(1))
	}
}

// closeListener reports and closes the empty restrictions of a listener.
func (rd *reader) closeListener(r *conf.Reader, raw *conf.At[rawListener], listener int, routes []conf.At[rawRoute]) {
	f, w, only := rd.file, &raw.V, []int{listener}
	l, from := &f.Listeners[listener], origin{pos: raw.Pos}
	limitEmptyBodySize(r, w.Empty, &l.Policy)
	if r.RejectEmpty(w.Empty, "min_tls_version") {
		l.MinTLSVersion = tls.VersionTLS13
	}
	plain := !l.TerminatesTLS() && l.Protocol != TLS && r.RejectEmpty(w.Empty, "certificates", "acme")
	if r.RejectEmpty(w.Empty, listenerKeys...) || plain {
		rd.closeBefore(0, &Route{Percent: 100}, only, from)
	}
	var named []Host
	for i := range l.HostAuth {
		named = append(named, l.HostAuth[i].Hosts...)
	}
	for i := range w.ClientAuth {
		entry, in := &w.ClientAuth[i].V, r.In("client_auth")
		in.RejectEmpty(entry.Empty, "hosts") // the entry applies to all names
		if in.RejectEmpty(entry.Empty, "crl") {
			holders := Route{ServerNames: (&routeReader{r: in}).hosts(entry.Hosts, "hosts"), Certificate: &CertificateCondition{}, Percent: 100}
			if len(holders.ServerNames) == 0 && len(named) > 0 {
				holders.Not = []*Route{{ServerNames: named, Percent: 100}}
			}
			rd.closeBefore(0, &holders, only, from)
		}
	}
	password := r.RejectEmpty(w.Empty, "basic_auth") || emptyUsers(r, w.policy())
	approval, rate := r.RejectEmpty(w.Empty, "forward_auth"), r.RejectEmpty(w.Empty, "rate_limit")
	for i := range routes {
		own := &routes[i].V
		inherits := [...]bool{password && !own.BasicAuth.Set, approval && !own.ForwardAuth.Set, rate && !own.RateLimit.Set}
		if slices.Contains(inherits[:], true) && f.Fits(&f.Routes[i], listener) {
			rd.closeRoute(i, only)
		}
	}
}
