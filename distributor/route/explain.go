package route

import (
	"fmt"
	"strings"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Explanation shows why Match returned its result.
type Explanation struct {
	Route   int // result of Match
	Refusal Refusal
	// Readings are the interpretations of the path: several if servers interpret it differently.
	Readings []Reading
}

// Reading is one interpretation of a path and the route to which it leads.
type Reading struct {
	Path   string
	Route  int // index of the first matching route; -1: none
	Misses []Miss
}

// Miss explains why a route before the matching one does not match.
type Miss struct {
	Route     int
	Condition Condition // the first condition that does not hold
	Why       string
}

// Explain is like Match, but explains the result. It is slower.
func (t *Table) Explain(f *distconf.File, r *Request) Explanation {
	out := Explanation{Route: -1}
	if out.Route, out.Refusal = t.Match(r); out.Refusal != None && out.Refusal != NoRoute && out.Refusal != AmbiguousPath {
		return out
	}
	if len(r.Method) == 0 || classify(r.path) == plain {
		out.Readings = append(out.Readings, t.explain(f, r, r.path))
		return out
	}
	ways, _ := r.read()
	seen := map[string]bool{}
	for _, path := range ways {
		if !seen[string(path)] {
			seen[string(path)] = true
			out.Readings = append(out.Readings, t.explain(f, r, path))
		}
	}
	return out
}

func (t *Table) explain(f *distconf.File, r *Request, path []byte) Reading {
	out := Reading{Path: strings.ReplaceAll(string(path), string(rune(encodedSlash)), "%2F"), Route: -1}
	for i := range t.routes {
		e := entry{Route: &t.routes[i], index: i, share: share(t.routes[i].Percent)}
		c := Listener
		if e.listens(r.Listener) {
			c = e.mismatch(r, path)
		}
		if c == Fits {
			out.Route = i
			break
		}
		out.Misses = append(out.Misses, Miss{i, c, e.why(f, c, r, out.Path)})
	}
	return out
}

// why describes a condition that does not hold.
func (e *entry) why(f *distconf.File, c Condition, r *Request, path string) string {
	want := ""
	for _, x := range f.Conditions(e.Route) {
		if x.Key == c.String() {
			want = x.Value
		}
	}
	is := ""
	switch c {
	case Fits:
	case OnRequests:
		return "the route is for HTTP requests, and this is a TCP connection"
	case Listener:
		is = f.Listeners[r.Listener].Name
	case ServerName:
		is = string(r.ServerName)
		if len(e.ServerNames) == 0 || anyServerName(e.ServerNames, r.ServerName) {
			return fmt.Sprintf("server name %q does not match server_name_regexp", is)
		}
	case Protocol:
		return "the client offers none of the protocols " + want
	case Host:
		is = string(r.host)
	case Path:
		is = path
	case Method:
		is = string(r.Method)
	case Client:
		is = r.Client.String()
	case Header, Cookie, Query:
		return fmt.Sprintf("the request has no %s %s", c, e.missing(r, c))
	case Not:
		return "an excluded condition (not) matches"
	case Certificate:
		return "the client has no certificate that matches"
	case WithoutTLS:
		return "only routes with without_tls match connections without a ClientHello, and they match no others"
	case Percent:
		return fmt.Sprintf("client %s is not in the selected %s percent", r.Client, want)
	}
	if is == "" {
		return fmt.Sprintf("the request has no %s; expected %s", c, want)
	}
	return fmt.Sprintf("%s %s is not %s", c, is, want)
}

// missing returns the first condition on headers, cookies or query parameters that does not hold.
func (e *entry) missing(r *Request, c Condition) string {
	list, holds := e.Headers, r.headers
	switch c {
	case Cookie:
		list, holds = e.Cookies, r.cookies
	case Query:
		list, holds = e.Queries, r.queries
	}
	for i := range list {
		if !holds(list[i : i+1]) {
			return list[i].String()
		}
	}
	return ""
}

// String returns the configuration key of the condition.
func (c Condition) String() string {
	return [...]string{
		"", "listener", "http", "server_name", "alpn", "host", "path", "method", "client", "header", "cookie", "query", "percent", "not",
		"client_certificate", "without_tls",
	}[c]
}
