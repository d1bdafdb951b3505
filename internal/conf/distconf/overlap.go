package distconf

import (
	"net/netip"
	"slices"
	"strings"
)

// Fits reports whether the route can match requests or connections of the listener.
func (f *File) Fits(r *Route, listener int) bool {
	p, decrypts := f.Listeners[listener].Protocol, f.Listeners[listener].TerminatesTLS()
	return (len(r.Listeners) == 0 || slices.Contains(r.Listeners, listener)) && (p.Requests() || r.FitsConnections(decrypts)) &&
		(!r.ofTLS() || decrypts || p == TLS) && (!r.WithoutTLS || p == TLS)
}

func (r *Route) ofTLS() bool { return len(r.ServerNames)+len(r.ALPN) > 0 || r.ServerNameRegexp != nil }

func (f *File) matchingListeners(r *Route) (out []int) {
	for i := range f.Listeners {
		if f.Fits(r, i) {
			out = append(out, i)
		}
	}
	return out
}

// unmatchedReason returns why a route can match at none of its listeners.
func (f *File) unmatchedReason(r *Route) string {
	switch {
	case r.WithoutTLS:
		return "without_tls requires a listener with protocol tls, and no conditions on requests"
	case r.ofTLS() && r.OfRequests():
		return "it matches only HTTP requests over TLS, and none of its listeners has protocol https"
	case r.ofTLS():
		return "server_name and alpn require protocol https or tls, and none of its listeners has one of them"
	}
	return "it matches only HTTP requests, and none of its listeners has protocol http or https"
}

// hides reports whether r matches everything that other matches, as far as the conditions show.
func (r *Route) hides(other *Route) bool {
	return r.coversPlace(other) && r.coversConnection(other) && r.coversSelection(other)
}

func (r *Route) coversPlace(other *Route) bool {
	return covers(r.Hosts, other.Hosts, Host.covers) && coversPaths(r.Paths, other.Paths) && covers(r.Methods, other.Methods, equal)
}

func (r *Route) coversConnection(other *Route) bool {
	name := covers(r.ServerNames, other.ServerNames, Host.covers) && r.coversServerNameRegexp(other)
	hello := name && r.WithoutTLS == other.WithoutTLS && covers(r.ALPN, other.ALPN, equal)
	return hello && covers(r.Clients, other.Clients, prefixCovers) && r.Certificate.covers(other.Certificate)
}

// coversSelection compares the conditions on fields, the percentages and the exclusions.
func (r *Route) coversSelection(other *Route) bool {
	fields := contained(r.Headers, other.Headers) && contained(r.Cookies, other.Cookies) && contained(r.Queries, other.Queries)
	share := r.Percent >= 100 || (r.Salt == other.Salt && other.Percent <= r.Percent)
	return fields && share && excludes(r.Not, other.Not)
}

func (r *Route) coversServerNameRegexp(other *Route) bool {
	return r.ServerNameRegexp == nil || other.ServerNameRegexp != nil && r.ServerNameRegexp.String() == other.ServerNameRegexp.String()
}

func prefixCovers(a, b netip.Prefix) bool { return a.Bits() <= b.Bits() && a.Contains(b.Addr()) }

func equal(a, b string) bool { return a == b }

func contains(all, some []int) bool {
	return covers(all, some, func(a, b int) bool { return a == b })
}

// covers reports whether each alternative in b is covered by one in a. An empty a covers everything.
func covers[T any](a, b []T, one func(a, b T) bool) bool {
	if len(a) == 0 {
		return true
	}
	for _, y := range b {
		if !slices.ContainsFunc(a, func(x T) bool { return one(x, y) }) {
			return false
		}
	}
	return len(b) > 0
}

// contained reports whether b has all conditions of a. In both lists, every condition must hold.
func contained(a, b []Field) bool {
	for i := range a {
		if !slices.ContainsFunc(b, func(y Field) bool {
			return a[i].Name == y.Name && (a[i].Match == y.Match && a[i].Value == y.Value || a[i].Match == Present && y.Match != Absent)
		}) {
			return false
		}
	}
	return true
}

func (h Host) covers(other Host) bool {
	if h.Wildcard {
		return strings.HasSuffix(other.Name, "."+h.Name) || other.Wildcard && other.Name == h.Name
	}
	return h == other
}
