package route

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestFields(t *testing.T) {
	for _, tc := range []struct {
		condition string
		yes, no   []string // request, then fields, with commas between
	}{
		{"method: [GET, HEAD]", []string{"GET /", "HEAD /"}, []string{"POST /", "get /"}},
		{"header: X-Beta", []string{"GET /,x-beta:", "GET /,X-Beta: 1"}, []string{"GET /", "GET /,X-Beta2: 1"}},
		{"header: {name: X-A, exact: b}", []string{"GET /,X-A: b", "GET /,x-a: c,X-A:  b "}, []string{"GET /,X-A: B", "GET /,X-A: bb", "GET /"}},
		{"header: {name: X-A, present: false}", []string{"GET /", "GET /,X-B: a"}, []string{"GET /,X-A: b", "GET /,X-A:"}},
		{"header: [{name: X-A, prefix: b}, {name: X-C, regexp: '^d+$'}]", []string{"GET /,X-A: bc,X-C: ddd"}, []string{"GET /,X-A: bc", "GET /,X-C: d", "GET /,X-A: b,X-C: de"}},
		{"cookie: {name: beta, exact: '1'}", []string{"GET /,Cookie: beta=1", "GET /,Cookie: a=b; beta=1", "GET /,cookie: a=b,cookie: beta=\"1\"", "GET /,Cookie: beta=0; beta=1"},
			[]string{"GET /,Cookie: Beta=1", "GET /,Cookie: xbeta=1", "GET /,Cookie: beta=10", "GET /", "GET /,Cookie: a=beta=1"}},
		{"query: {name: v, exact: a b}", []string{"GET /?v=a+b", "GET /?x&v=a%20b", "GET /?v=&%76=a+b"}, []string{"GET /?v=ab", "GET /", "GET /?w=a+b", "GET /v=a+b"}},
		{"query: debug", []string{"GET /?debug", "GET /?a=b&debug=1"}, []string{"GET /?debugger", "GET /?a=debug"}},
		{"path: [{exact: /a}, {regexp: '^/v[0-9]+/.*z$'}]", []string{"GET /a", "GET /%61?x", "GET /v12/x%0Az"}, []string{"GET /a/", "GET /v/z", "GET /A"}},
		{"path: /a/", []string{"GET /a", "GET /a/", "GET /a/b"}, []string{"GET /", "GET /ab"}},
		{"path: /", []string{"GET /", "GET /a"}, []string{"OPTIONS *"}},
		{"client: [192.0.2.0/24]", []string{"GET /"}, nil},
		{"client: [10.0.0.0/8, '2001:db8::/32']", nil, []string{"GET /"}},
		{"percent: 0", nil, []string{"GET /"}},
		{"percent: 100", []string{"GET /"}, nil},
	} {
		tab := table(t, "  - {"+tc.condition+", pool: a}\n")
		for want, list := range map[int][]string{0: tc.yes, -1: tc.no} {
			for _, s := range list {
				w := strings.Split(s, ",")
				if got, why := tab.Match(get(w[0], w[1:]...)); got != want {
					t.Errorf("%s, %q: got %d (%s), want %d", tc.condition, s, got, why, want)
				}
			}
		}
	}
}

func TestPercentSelectsTheSameClients(t *testing.T) {
	const clients = 10_000
	in := func(percent float64, pool string) map[int]bool {
		tab := table(t, fmt.Sprintf("  - {percent: %v, pool: %s}\n", percent, pool))
		got := map[int]bool{}
		for i := range clients {
			r := get("GET /")
			r.Client = netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
			if n, _ := tab.Match(r); n == 0 {
				got[i] = true
			}
		}
		return got
	}
	small, large, other := in(10, "a"), in(25, "a"), in(10, "b")
	both := 0
	for i := range small {
		if !large[i] {
			t.Errorf("client %d is selected for 10 percent but not for 25 percent", i)
		}
		if other[i] {
			both++
		}
	}
	for _, x := range []struct{ got, want int }{{len(small), 1000}, {len(large), 2500}, {len(other), 1000}, {both, 100}} {
		if x.got < x.want*8/10 || x.got > x.want*12/10 {
			t.Errorf("got %d clients, want about %d", x.got, x.want)
		}
	}
}

func TestLocation(t *testing.T) {
	for _, tc := range []struct{ to, request, want string }{
		{"https://{host}{path}{query}", "GET /a%20b?c=d Example.com:80", "https://example.com/a%20b?c=d"},
		{"https://{host}{path}{query}", "GET http://example.com example.com", "https://example.com/"},
		{"https://{host}{path}", "GET /a?c [::1]:80", "https://[::1]/a"},
		{"https://{host}{path}", "GET /a", ""},
		{"/new{path}{query}", "GET /x?", "/new/x"},
		{"/new{path}", "OPTIONS *", "/new/"},
		{"/login?next={path}{query}", "GET /a%20b?c=d", "/login?next=/a%20b?c=d"},
		{"/login?next={path}&role=guest", "GET /a&role=admin+x", "/login?next=/a%26role=admin%2Bx&role=guest"},
		{"/login?next={path}{query}", "GET /a?b=%26&next=//other", "/login?next=/a?b=%2526%26next=//other"},
		{"/new{query}&from={path}", "GET /a&b?c=d&e", "/new?c=d&e&from=/a%26b"},
	} {
		tab := table(t, "  - {redirect: '"+tc.to+"'}\n")
		r := get(tc.request)
		i, why := tab.Match(r)
		if i != 0 {
			t.Fatalf("%s: got %d, %s", tc.request, i, why)
		}
		if got, ok := r.AppendLocation(nil, tab.routes[0].Redirect); ok != (tc.want != "") || ok && string(got) != tc.want {
			t.Errorf("%s for %s: got %q, %v", tc.to, tc.request, got, ok)
		}
	}
}

func TestKey(t *testing.T) {
	tab := table(t, "  - {pool: a}\n")
	key := func(by distconf.HashBy, name, request string, fields ...string) uint64 {
		r := get(request, fields...)
		tab.Match(r)
		if key, ok := r.Key(&distconf.Hash{By: by, Name: name}); ok {
			return key
		}
		return 0
	}
	client := key(distconf.ByClient, "", "GET /")
	if key(distconf.ByPath, "", "GET /a?b") != key(distconf.ByPath, "", "HEAD /a") || key(distconf.ByPath, "", "GET /a") == key(distconf.ByPath, "", "GET /b") {
		t.Error("path: the key must depend only on the path")
	}
	if key(distconf.ByCookie, "s", "GET /a", "Cookie: x=1; s=2") != key(distconf.ByCookie, "s", "GET /b", "Cookie: s=2; y=1") {
		t.Error("cookie: the key must depend only on the cookie")
	}
	if key(distconf.ByHeader, "X-User", "GET /a", "x-user: 1") == client {
		t.Error("header: the key must depend on the header")
	}
	for _, field := range []string{"X-Other: 1", "S: ", "Cookie: s=; t=1"} {
		if key(distconf.ByCookie, "s", "GET /", field) != 0 || key(distconf.ByHeader, "s", "GET /", field) != 0 {
			t.Errorf("a request with %q has a key", field)
		}
	}
}

func TestExplain(t *testing.T) {
	f, err := distconf.Parse("f.yaml", []byte(head+`
  - {listener: 9443, pool: a}
  - {host: [api.example.com, '*.example.org'], pool: a}
  - {path: /admin, answer: 403}
  - {cookie: {name: beta, exact: '1'}, header: X-A, pool: b}
  - {percent: 0, pool: b}
  - {pool: c}
`))
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, reading := range New(f).Explain(f, get("GET /x/../admin www.example.com", "X-A: 1")).Readings {
		got += fmt.Sprintln(reading.Path, reading.Route)
		for _, m := range reading.Misses {
			got += fmt.Sprintln(" ", f.Routes[m.Route].Name+":", m.Why)
		}
	}
	want := `/x/../admin 5
  listener=9443: listener 8080 is not 9443
  host=api.example.com,*.example.org: host www.example.com is not api.example.com,*.example.org
  path=/admin: path /x/../admin is not /admin
  header=X-A cookie=beta=(hidden): the request has no cookie beta=1
  percent=0: client 192.0.2.1 is not in the selected 0 percent
/admin 2
  listener=9443: listener 8080 is not 9443
  host=api.example.com,*.example.org: host www.example.com is not api.example.com,*.example.org
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// Capture groups in the query of a redirect must come from the current request, not from an earlier one.
func TestGroupsInRedirectQuery(t *testing.T) {
	routes := table(t, `  - {path: {regexp: '^/r/(\w+)$'}, redirect: '/to?id=$1'}`+"\n")
	for _, id := range []string{"first", "b"} {
		r := get("GET /r/" + id + "?x=1 a.example")
		i, _ := routes.Match(r)
		if got, ok := r.AppendLocation(nil, routes.routes[i].Redirect); !ok || string(got) != "/to?id="+id {
			t.Errorf("got %s, %v", got, ok)
		}
	}
}
