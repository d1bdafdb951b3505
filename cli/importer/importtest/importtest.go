// Package importtest finds the route that an imported configuration has for a request, without running a distributor.
package importtest

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Result is an imported configuration.
type Result struct {
	Site *proxymodel.Site
	File *distconf.File // nil without listeners
	Text string
}

// Import translates a text with an importer.
func Import(t *testing.T, read func(path string) (*proxymodel.Site, error), text string) Result {
	t.Helper()
	s, err := read(filetest.Temp(t, "old.conf", text))
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	if len(s.Listeners) == 0 {
		return Result{Site: s}
	}
	out, f, err := s.Document()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return Result{s, f, string(out)}
}

// Request is a request, or a connection if it has no Target. The defaults are a GET request for a.test on port 80 from 192.0.2.1.
type Request struct {
	Port                                     uint16
	Client, ServerName, Method, Host, Target string
	Fields                                   []string // such as "Cookie: a=1"
}

// InvalidClient is the Client of a request for which a trusted proxy reports no valid address.
const InvalidClient = "invalid"

type fields []string

func (f fields) Field(name string, n int) ([]byte, bool) {
	for _, line := range f {
		if key, value, _ := strings.Cut(line, ": "); strings.EqualFold(key, name) {
			if n--; n < 0 {
				return []byte(value), true
			}
		}
	}
	return nil, false
}

// Outcome returns "closed", a status, a status with a location, or a pool with the target for its servers. "password " precedes it if
// the route asks for one.
func (r Result) Outcome(q Request) string {
	if r.File == nil {
		return "closed"
	}
	l := slices.IndexFunc(r.File.Listeners, func(l distconf.Listener) bool { return l.Address.Port() == cmp.Or(q.Port, 80) })
	if l < 0 {
		return "closed"
	}
	x := route.Request{Listener: l, ServerName: []byte(q.ServerName)}
	if q.Client != InvalidClient {
		x.Client = netip.MustParseAddr(cmp.Or(q.Client, "192.0.2.1"))
	}
	if host := cmp.Or(q.Host, "a.test"); q.Target != "" {
		x.Method, x.Target, x.Host = []byte(cmp.Or(q.Method, "GET")), []byte(q.Target), []byte(host)
		x.Fields = fields(append(q.Fields, "Host: "+host))
	}
	i, why := route.New(r.File).Match(&x)
	if i < 0 && q.Target == "" {
		return "closed"
	} else if i < 0 {
		return strconv.Itoa(why.Status())
	}
	to, prefix := &r.File.Routes[i], ""
	for _, p := range []*distconf.Policy{to.Policy, r.File.Listeners[l].Policy} {
		if p != nil && p.BasicAuth != nil {
			prefix = "password "
		}
	}
	switch {
	case to.Redirect != nil:
		location, _ := x.AppendLocation(nil, to.Redirect)
		return prefix + strconv.Itoa(to.Redirect.Status) + " " + string(location)
	case to.Answer != nil:
		return prefix + strconv.Itoa(to.Answer.Status)
	}
	target, _, _ := x.AppendTarget(nil, to)
	return strings.TrimSpace(prefix + r.File.Pools[to.Pool].Name + " " + string(target))
}

// CookieFlags returns cookie_flags of the last route of the first listener, as YAML on one line.
func (r Result) CookieFlags() string {
	rules := r.Site.Listeners[0].Rules
	for _, p := range proxymodel.Pairs(rules[len(rules)-1].Settings) {
		if p.Key == "cookie_flags" {
			return p.Value
		}
	}
	return ""
}
