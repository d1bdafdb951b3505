//test:pure

package route

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// lines are header fields, one per line.
type lines []string

func (l lines) Field(name string, n int) ([]byte, bool) {
	for _, s := range l {
		if k, v, _ := strings.Cut(s, ":"); strings.EqualFold(k, name) {
			if n--; n < 0 {
				return []byte(strings.TrimSpace(v)), true
			}
		}
	}
	return nil, false
}

type protocols []string

func (p protocols) Protocol(n int) ([]byte, bool) {
	if n >= len(p) {
		return nil, false
	}
	return []byte(p[n]), true
}

const head = `
listeners:
  - {address: 127.0.0.1, port: 8080}
  - {address: 127.0.0.1, port: 9443, protocol: tls}
pools:
  - {name: a, port: 1, real_servers: [127.0.0.1]}
  - {name: b, port: 1, real_servers: [127.0.0.1]}
  - {name: c, port: 1, real_servers: [127.0.0.1]}
routes:
`

func table(t testing.TB, routes string) *Table {
	t.Helper()
	f, err := distconf.Parse("f.yaml", []byte(head+routes))
	if err != nil {
		t.Fatal(err)
	}
	return New(f)
}

// get returns a request for the form "METHOD TARGET HOST".
func get(request string, fields ...string) *Request {
	w := strings.Fields(request)
	r := &Request{Client: netip.MustParseAddr("192.0.2.1"), Fields: lines(fields)}
	r.Method, r.Target = []byte(w[0]), []byte(w[1])
	if len(w) > 2 {
		r.Host = []byte(w[2])
	}
	return r
}

func TestRoutesCannotBeBypassed(t *testing.T) {
	forbidden := table(t, "  - {path: /admin, answer: 403}\n  - {path: /static, pool: b}\n  - {pool: a}\n")
	one := table(t, "  - {pool: a}\n")
	for _, tc := range []struct {
		target string
		want   int // route, or -status
	}{
		{"/", 2}, {"/admin", 0}, {"/admin/", 0}, {"/admin/x?y=/../..", 0}, {"/administrator", 2}, {"/Admin", -400},
		{"/%61dmin", 0}, {"/%61%64min/x", 0}, {"/admin;x=1", 0}, {"/admin;/x", 0}, {"/static/.well-known", 1}, {"/static/a..b/...", 1},
		{"/static/../admin", -400}, {"/static/%2e%2E/admin", -400}, {"/static/.%2e/admin", -400}, {"/static/..;/admin", -400},
		{"/static/..%2fadmin", -400}, {"/static/..%5Cadmin", -400}, {"/static%2f..%2fadmin", -400}, {`/static/..\admin`, -400},
		{"//admin", -400}, {"/./admin", -400}, {"/x//../admin", -400}, {"/a/b/..//..//admin", -400}, {"/%2fadmin", -400}, {"/;/admin", -400},
		{"/admin/..", -400}, {"/admin/../", -400}, {"/admin%2f..", -400}, {"/admin%2Fx", -400}, {"/admin/./x", 0}, {"/admin//x", 0}, {"/admin/x%2Fy", 0},
		{"/static//x", 1}, {"/static/x%2fy", 1}, {"/static/x/../y", 1}, {"//x", 2}, {"/x/../y", 2},
		{"/%00", -400}, {"/admin%00", -400}, {"/%", -400}, {"/%4", -400}, {"/%zz", -400}, {"/a b", -400}, {"/a#b", -400}, {"/a\x00", -400},
		{"/x%0Aadmin", 2}, {"/%25%32%65%25%32%65/", 2}, {"/?%", 2}, {"/é", 2},
		{"http://example.com/admin", 0}, {"HTTP://EXAMPLE.com:80/admin", 0}, {"http://example.com", 2}, {"http://example.com?x", 2},
		{"http://other.example.com/", -400}, {"http://u@example.com/", -400}, {"http:///admin", -400}, {"ftp://example.com/", -400}, {"admin", -400},
		{"example.com:80", -400}, {"*", -400},
	} {
		got := func(tab *Table) int {
			r := get("GET x example.com")
			r.Target = []byte(tc.target)
			i, why := tab.Match(r)
			if why != None {
				return -why.Status()
			}
			return i
		}
		if g := got(forbidden); g != tc.want {
			t.Errorf("%q: got %d, want %d", tc.target, g, tc.want)
		}
		// With a single route there is nothing to bypass. Only invalid targets and targets with too many interpretations are rejected.
		if g := got(one); g != 0 && tc.want >= 0 {
			t.Errorf("%q with one route: got %d", tc.target, g)
		}
	}
}

func TestHosts(t *testing.T) {
	tab := table(t, "  - {host: api.example.com, pool: a}\n  - {host: '*.example.com', pool: b}\n  - {host: ['::1', 192.0.2.7], pool: b}\n  - {pool: c}\n")
	for host, want := range map[string]int{
		"api.example.com": 0, "API.Example.COM": 0, "api.example.com:8080": 0, "api.example.com.": 0, "api.example.com.:80": 0,
		"www.example.com": 1, "a.b.example.com": 1, "example.com": 3, "notexample.com": 3, "xapi.example.com": 1,
		"[::1]": 2, "[0:0::1]:80": 2, "192.0.2.7": 2, "": 3,
		"api.example.com..": -400, ".example.com": -400, "a b": -400, "u@example.com": -400, "example.com:x": -400, "%61pi.example.com": -400,
		"api.example.com,b": -400, "[::1": -400, "[::1]x": -400, ":80": -400, "::1": -400, "a/b": -400,
	} {
		r := get("GET /")
		r.Host = []byte(host)
		i, why := tab.Match(r)
		if why != None {
			i = -why.Status()
		}
		if i != want {
			t.Errorf("%q: got %d, want %d", host, i, want)
		}
	}
}

func TestConnections(t *testing.T) {
	tab := table(t, "  - {host: db.example.com, pool: a}\n  - {server_name: '*.example.com', pool: b}\n  - {alpn: h2, pool: c}\n  - {listener: 8080, pool: a}\n  - {client: 10.0.0.0/8, pool: a}\n")
	for _, tc := range []struct {
		name   string
		alpn   protocols
		client string
		want   int
	}{
		{"DB.example.com", nil, "192.0.2.1", 1}, {"db.example.com.", nil, "192.0.2.1", 1}, {"example.com", protocols{"http/1.1", "h2"}, "192.0.2.1", 2},
		{"", nil, "10.1.2.3", 4}, {"", protocols{"http/1.1"}, "192.0.2.1", -1},
	} {
		r := &Request{Listener: 1, ServerName: []byte(tc.name), ALPN: tc.alpn, Client: netip.MustParseAddr(tc.client)}
		if got, _ := tab.Match(r); got != tc.want {
			t.Errorf("%+v: got %d", tc, got)
		}
	}
}

func TestMatchDoesNotAllocate(t *testing.T) {
	tab := table(t, "  - {host: x.example.com, pool: a}\n  - {path: [/static, {regexp: '^/v[0-9]+/'}], pool: b}\n  - {cookie: {name: beta, exact: '1'}, header: X-A, query: q, pool: b}\n  - {percent: 10, pool: b}\n  - {pool: c}\n")
	r := get("GET /a%20b//c?x=y+z&q= Example.com", "Cookie: a=b; beta=0")
	tab.Match(r)
	r.Fields = none{}
	match := func() { tab.Match(r) }
	n := testing.AllocsPerRun(100, match)
	// With the race detector, sync.Pool drops some of the objects that regexp returns to it. One run without such a loss is enough.
	for i := 0; raceEnabled && n != 0 && i < 100; i++ {
		n = testing.AllocsPerRun(1, match)
	}
	if n != 0 {
		t.Errorf("%v allocations", n)
	}
}

type none struct{}

func (none) Field(string, int) ([]byte, bool) { return nil, false }

func TestHostIndexMatchesLinearSearch(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	name := func() string {
		s := "org"
		for range rng.IntN(4) {
			s = string(rune('a'+rng.IntN(3))) + "." + s
		}
		return s
	}
	for range 50 {
		var routes strings.Builder
		for range 60 {
			routes.WriteString("  - {pool: a")
			if rng.IntN(10) > 0 {
				fmt.Fprintf(&routes, ", host: [%s, '%s%s']", name(), [...]string{"", "*."}[rng.IntN(2)], name())
			}
			if rng.IntN(3) > 0 {
				fmt.Fprintf(&routes, ", path: /%c", 'a'+rng.IntN(3))
			}
			routes.WriteString("}\n")
		}
		many := table(t, routes.String())
		if many.listeners[0].exact == nil {
			t.Fatal("the table has no index")
		}
		plain := linear(many)
		for range 200 {
			r := get("GET /"+string(rune('a'+rng.IntN(4)))+"/x", name())
			r.Host = []byte(name())
			got, _ := many.Match(r)
			if want, _ := plain.Match(r); got != want {
				t.Fatalf("%s%s, %s: got %d, want %d", routes.String(), r.Host, r.Target, got, want)
			}
		}
	}
}

// linear returns a table without any index.
func linear(t *Table) *Table {
	var all []entry
	for i := range t.routes {
		all = append(all, entry{Route: &t.routes[i], index: i, share: share(t.routes[i].Percent)})
	}
	return &Table{guards: t.guards, settings: t.settings, routes: t.routes, listeners: []list{{all: bucket{routes: all}}}}
}

func TestPathIndexMatchesLinearSearch(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	path := func() string {
		s := "/"
		for range rng.IntN(4) {
			s += string(rune('a'+rng.IntN(2))) + [...]string{"", "/"}[rng.IntN(2)]
		}
		return s
	}
	for range 50 {
		var routes strings.Builder
		for range 60 {
			routes.WriteString("  - {pool: a")
			if rng.IntN(12) > 0 {
				fmt.Fprintf(&routes, ", path: [%s, {exact: %s}", path(), path())
				if rng.IntN(8) == 0 {
					fmt.Fprintf(&routes, ", {regexp: '^%s$'}", path())
				}
				routes.WriteString("]")
			}
			if rng.IntN(2) > 0 {
				fmt.Fprintf(&routes, ", method: %s", [...]string{"GET", "POST"}[rng.IntN(2)])
			}
			routes.WriteString("}\n")
		}
		many := table(t, routes.String())
		if many.listeners[0].all.exact == nil {
			t.Fatal("the table has no index")
		}
		plain := linear(many)
		for range 200 {
			r := get([...]string{"GET ", "POST ", "PUT "}[rng.IntN(3)] + path() + " a")
			got, _ := many.Match(r)
			if want, _ := plain.Match(r); got != want {
				t.Fatalf("%s%s %s: got %d, want %d", routes.String(), r.Method, r.Target, got, want)
			}
		}
	}
}

func BenchmarkMatchOfManyPaths(b *testing.B) {
	var routes strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&routes, "  - {path: /p%d, pool: a}\n", i)
	}
	tab := table(b, routes.String())
	for _, path := range []string{"/p0/x", "/p4999/x"} {
		b.Run(path, func(b *testing.B) {
			r := get("GET " + path + " a")
			for b.Loop() {
				tab.Match(r)
			}
		})
	}
}

func BenchmarkMatchOfManyHosts(b *testing.B) {
	var routes strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&routes, "  - {host: h%d.example.com, pool: a}\n", i)
	}
	tab := table(b, routes.String())
	r := get("GET /some/path h9999.example.com")
	for b.Loop() {
		tab.Match(r)
	}
}

func BenchmarkMatch(b *testing.B) {
	tab := table(b, "  - {host: x.example.com, pool: a}\n  - {path: [/static, /img], pool: b}\n  - {host: '*.example.org', pool: b}\n  - {pool: c}\n")
	r := get("GET /some/path/to/a/file.html example.com")
	b.ReportAllocs()
	for b.Loop() {
		tab.Match(r)
	}
}

// A route can exclude requests by the same conditions. They form groups, and a group excludes a request if all its conditions hold.
func TestNegatedConditions(t *testing.T) {
	routes := table(t, `
  - {path: /admin, not: {client: [10.0.0.0/8, 192.0.2.7]}, answer: 403}
  - {path: /a, not: [{path: {regexp: '\.css$'}, method: GET}, {host: b.example}], pool: a}
  - {listener: 9443, not: {server_name: "*.example"}, pool: b}
  - {pool: c}
`)
	for request, want := range map[string]int{"GET /admin a.example": 0, "GET /a/x a.example": 1, "GET /a/x.css a.example": 3, "POST /a/x.css a.example": 1, "GET /a/x b.example": 3} {
		if got, _ := routes.Match(get(request)); got != want {
			t.Errorf("%s: route %d, want %d", request, got, want)
		}
	}
	r := get("GET /admin a.example")
	r.Client = netip.MustParseAddr("10.1.1.1")
	if got, _ := routes.Match(r); got != 3 {
		t.Errorf("from the office: route %d", got)
	}
	for name, want := range map[string]int{"db.example": 3, "db.test": 2} {
		if got, _ := routes.Match(&Request{Listener: 1, ServerName: []byte(name), Client: netip.MustParseAddr("10.1.1.1")}); got != want {
			t.Errorf("TCP connection to %s: route %d, want %d", name, got, want)
		}
	}
	if _, err := distconf.Parse("f.yaml", []byte(head+"  - {not: {}, pool: a}\n")); err == nil || !strings.Contains(err.Error(), "not: requires a condition") {
		t.Errorf("an empty group: %v", err)
	}
	f, err := distconf.Parse("f.yaml", []byte(head+"  - {path: /a, not: {client: 10.0.0.0/8}, pool: a}\n  - {path: /a, pool: b}\n  - {path: /a/b, not: {client: 10.0.0.0/8}, pool: c}\n  - {pool: a}\n"))
	if err != nil || len(f.Warnings) != 1 || !strings.Contains(f.Warnings[0].Error(), "routes[2]: can never match") {
		t.Errorf("%v, warnings %v", err, f.Warnings)
	}
}
