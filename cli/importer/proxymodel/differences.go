package proxymodel

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
)

// Reasons that the importers share.
const (
	SystemResolver = "names are resolved with /etc/resolv.conf; unless its name servers know them, the pool has no servers"
	ResolvedAgain  = "the name is resolved every 10s instead of once, so the pool depends on DNS"
	OtherHash      = "the hash differs, so a client or key can move to another server once"
	OwnCookie      = "a cookie of the distributor keeps clients on their servers"
	HashesClient   = "a hash of the client's address selects the server, so clients behind one address share a server"
	LeastConn      = "an idle server is used; if all are busy, the less busy of two random ones"
	Reuses         = "unless the pool has single_request, connections to servers are always reused, and closed after 30s without a request"
	OwnTLS         = "a distributor has its own ciphers, session tickets and other TLS parameters"
	RetriesOnce    = "a request that a server has received is repeated at most once, within a budget, and only if it is a GET, HEAD, " +
		"OPTIONS or TRACE without a body or a sticky session; a new connection that breaks is only retried with single_request or 502"
	SingleRequest = "pools with single_request use a new connection for each request; a busy site can remove that key to reuse them"
	LogsQueries   = "the log has the whole URL of each request, which this format omits or filters. A distributor cannot do that; " +
		"to keep secrets out of the log, give their routes access_log: false"
	KeepsLocation = "Location stays as the server has sent it; rewrite_location of a route replaces a prefix"
	InvalidClient = "if the field has no valid address, the proxy does not count as the client; rules on the proxy's network respond with 400"
)

// KeepLocationField returns the changes without a removal of Location, whose replacement has no translation. Redirects need that field.
func KeepLocationField(list []Header) []Header {
	return slices.DeleteFunc(slices.Clone(list), func(h Header) bool { return h.Op == OpRemove && strings.EqualFold(h.Name, "Location") })
}

// Differs records that the result lacks a written value, which changes the behaviour without serving wrong content or opening anything.
// The report names the line, but the translation still counts as exact.
func (s *Statement) Differs(why string) {
	if s != nil {
		s.Done("")
		_, s.difference = importer.Heavier(0, s.difference, 0, withoutSecrets(why))
	}
}

// Unneeded is like Differs for a value that only concerns the internals of the old proxy.
func (s *Statement) Unneeded(why string) {
	if s != nil {
		s.Done(why)
		s.unneeded = why
	}
}

// Differences returns the lines of the report for [Statement.Differs].
func (s *Site) Differences() []string {
	return s.listByReason(func(st *Statement) string { return st.difference })
}

// UnneededLines returns the lines of the report for [Statement.Unneeded].
func (s *Site) UnneededLines() []string {
	return s.listByReason(func(st *Statement) string { return st.unneeded })
}

// listByReason returns a line for each directive with a reason. Equal directives share a line, which begins with all their places.
func (s *Site) listByReason(reason func(*Statement) string) (out []string) {
	places, seen := map[string][]string{}, map[string]bool{}
	for _, section := range s.Sections {
		for _, st := range section.Statements {
			if reason(st) == "" {
				continue
			}
			at, text := st.Place.String(), st.What+": "+reason(st)
			if places[text] == nil {
				out = append(out, text)
			}
			if !seen[at+text] {
				seen[at+text], places[text] = true, append(places[text], at)
			}
		}
	}
	for i, text := range out {
		out[i] = strings.Join(places[text], ", ") + ": " + text
	}
	return out
}
