package nginx

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// mirror translates the directive mirror: the location that it names says which servers get copies. request has the header fields that the route
// changes, and rewritten says whether it changes the path.
func (t *translator) mirror(s state, request []site.Header, rewritten bool) []site.Pair {
	list := s.scope.all("mirror")
	if len(list) == 0 {
		return nil
	}
	for _, d := range list[1:] {
		d.st.Missing("a route has one mirror")
	}
	d := list[0]
	if d.arg(0) == "off" {
		d.st.Done("")
		return nil
	}
	service := internalLocation(s, d.arg(0))
	if service == nil {
		d.st.Missing("there is no location for " + d.arg(0))
		return nil
	}
	pass := own(service.block, "proxy_pass")
	if pass == nil {
		d.st.Missing("the location for " + d.arg(0) + " has no proxy_pass")
		return nil
	}
	at := state{scope: service.scope, vars: s.vars}
	scheme, rest, _ := strings.Cut(t.expand(pass.arg(0), at), "://")
	host, uri, why := splitServer(rest)
	pool := ""
	switch {
	case why != "":
	case uri != "${request_uri}" || host == "" || own(service.block, "if") != nil:
		why = "copies go to fixed servers, with the path of the request: proxy_pass http://SERVER$request_uri"
	default:
		pool, why = t.pool(pass, scheme, host, at)
	}
	if why != "" {
		d.st.Missing(why)
		pass.st.Missing(why)
		return nil
	}
	own(service.block, "internal").note()
	pass.st.Done("")
	d.st.Done("")
	if !slices.Equal(t.requestHeaders(at, hostField(host), "proxy_set_header"), request) || rewritten {
		d.st.Close("copies have the path and header fields that the server of the route gets")
	}
	if body := s.scope.last("mirror_request_body"); body != nil {
		body.st.Done("")
		if body.arg(0) == "off" {
			body.st.Close("copies have the body of the request, up to 1 MiB")
		}
	}
	return []site.Pair{{Key: "mirror", Value: site.Quote(pool)}}
}

// internalLocation returns the location that handles subrequests for uri, nil if there is none.
func internalLocation(s state, uri string) *location {
	for x := s.scope; x != nil; x = x.outer {
		for _, l := range locations(x.block, x) {
			if l.kind != "@" && l.kind != "~" && l.kind != "~*" && (l.path == uri || l.kind != "=" && strings.HasPrefix(uri, l.path) && l.path != "/") {
				return l
			}
		}
	}
	return nil
}
