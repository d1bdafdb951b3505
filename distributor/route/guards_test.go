package route

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

const (
	plainListener = "{address: 127.0.0.1, port: 80}"
	certificates  = "certificates: [{cert: c, key: k}]"
	httpsListener = "{address: 127.0.0.1, port: 443, protocol: https, " + certificates + "}"
	tcpListener   = "{address: 127.0.0.1, port: 5432, protocol: tcp}"
	staffOnly     = certificates + ", client_auth: {ca: staff, hosts: admin.test}}"
	threePools    = `{name: app, real_servers: ["10.0.0.1:80"]}, {name: admin, real_servers: ["10.0.0.2:80"]},
		{name: alias, real_servers: ["10.0.0.2:80"]}`
)

// presented is a client certificate, or its absence.
type presented bool

func (p presented) Matches(c *distconf.CertificateCondition) bool { return bool(p) != c.Absent }

func parseSite(t *testing.T, listeners, pools, routes string) *distconf.File {
	t.Helper()
	text := "listeners: [" + listeners + "]\npools: [" + strings.ReplaceAll(pools, "\n", "") + "]\nroutes: [" + routes + "]\n"
	f, err := distconf.Parse("f", []byte(text))
	if err != nil {
		t.Fatalf("%s: %v", routes, err)
	}
	return f
}

// expect checks outcomes, which are separated by commas. Each has the form "[WORD ...] OUTCOME". A word is a path, :PORT, a client
// address, host=NAME, sni=NAME, cert, nocert or notls. An outcome is a pool, with +auth or +limit if it has that, or a status.
func expect(t *testing.T, f *distconf.File, outcomes string) {
	t.Helper()
	table := New(f)
	for outcome := range strings.SplitSeq(outcomes, ", ") {
		words := strings.Fields(outcome)
		r, got := requestOf(f, words[:len(words)-1]), ""
		switch i, why := table.Match(r); {
		case i < 0:
			got = strconv.Itoa(why.Status())
		case f.Routes[i].Answer != nil:
			got = strconv.Itoa(f.Routes[i].Answer.Status)
		case f.Routes[i].Redirect != nil:
			got = strconv.Itoa(f.Routes[i].Redirect.Status)
		default:
			got = f.Pools[f.Routes[i].Pool].Name
			if p := f.Routes[i].Policy; p != nil && p.BasicAuth != nil && p.BasicAuth.Required() {
				got += "+auth"
			} else if p != nil && p.RateLimit != nil {
				got += "+limit"
			}
		}
		if got != words[len(words)-1] {
			t.Errorf("%s: got %s", outcome, got)
		}
	}
}

func requestOf(f *distconf.File, words []string) *Request {
	r := get("GET / www.test")
	r.Certificate = presented(false)
	for _, w := range words {
		key, value, _ := strings.Cut(w, "=")
		switch {
		case w[0] == '/':
			r.Target = []byte(w)
		case w[0] == ':':
			for f.Listeners[r.Listener].Name != w[1:] {
				r.Listener++
			}
		case key == "host":
			r.Host = []byte(value)
		case key == "sni":
			r.ServerName = []byte(value)
		case w == "cert":
			r.Certificate = presented(true)
		case w == "nocert":
			r.Certificate = nil
		case w == "notls":
			r.WithoutTLS = true
		default:
			r.Client = netip.MustParseAddr(w)
		}
	}
	if l := &f.Listeners[r.Listener]; !l.Protocol.Requests() {
		r.Method, r.Target, r.Host, r.Decrypted = nil, nil, nil, l.TerminatesTLS()
	}
	return r
}

func TestNoWayAroundARestriction(t *testing.T) {
	const rest = ", {pool: app}"
	both := plainListener + ", " + httpsListener
	for _, row := range []struct{ listeners, routes, outcomes string }{
		{both, "{path: /admin, basic_auth: u, pool: app}" + rest,
			"/admin app+auth, /Admin 400, /ADMIN/x 400, /%41dmin 400, /admin. 400, /admin%20/x 400, /admin%09 400, /admin::$DATA 400, " +
				"/admin:$i30:$INDEX_ALLOCATION/x 400, /admin%3Bx 400, /%2561dmin 400, /adm%C4%B1n 400, /x/..%20/admin 400, /Admin;x 400, " +
				"/About app, /Administrator app, /admin.css app, /admin/X app+auth, /x./Admin app, /100%25 app, / app"},
		{both, "{path: /Public, pool: app}, {basic_auth: u, pool: app}",
			"/Public/%252e%252e/x 400, /Public/..%20/x 400, /Public/..%3B/x 400, /Public/a..b%20c app, /Public/a/../b app, /Public/%25 app"},
		{both, "{path: /Admin, answer: 403}" + rest, "/Admin 403, /admin 400, /admins app"},
		{both, "{path: {exact: /metrics}, answer: 403}" + rest, "/metrics/ 400, /Metrics 400, /metrics/x app"},
		{both, "{path: {exact: /metrics/}, answer: 403}" + rest, "/metrics 400, /metrics/ 403"},
		{both, `{path: {regexp: '\.(Bak|sql)$'}, answer: 404}` + rest, "/a.bak 400, /a.SQL 400, /a.sql/ 400, /a.Bak 404, /A.txt app"},
		{both, "{path: {regexp: '[A-Z]'}, answer: 404}" + rest, "/A 404, /a app, /a/ app"},
		{both, "{path: /Admin, pool: app}, {path: /admin, basic_auth: u, pool: admin}" + rest, "/Admin app, /ADMIN 400"},
		{both, "{path: /admin, answer: 403}, {redirect: /}", "/Admin 302"},
		{both, "{path: /admin, not: {client: 10.0.0.0/8}, answer: 403}" + rest, "/Admin 400, 10.0.0.1 /Admin app"},
		{both, "{host: admin.test, path: /admin, answer: 403}" + rest, "/Admin app, host=admin.test /Admin 400"},
		{both, "{path: /static, pool: admin}, {path: /upload, max_body_size: 0, pool: admin}" + rest, "/Static app, /Upload app"},
		{both, "{path: /login, rate_limit: 1/m, pool: app}" + rest, "/Login app+limit, /login./x app+limit, /Logout app"},
		{both, "{path: {exact: /login}, rate_limit: 1/m, pool: app}" + rest, "/login/ app+limit, /login/x app"},
		{both, "{path: /login, rate_limit: 1/m, pool: admin}" + rest, "/Login app"},
		{both, "{path: /login, rate_limit: 1/m, strip_prefix: /login, pool: app}" + rest, "/Login app"},
		{both, "{path: /login, rate_limit: 1/m, pool: app}, {add_prefix: /v1, pool: app}", "/Login app"},
		{both, "{path: /login, rate_limit: 1/m, pool: app}, {basic_auth: u, pool: app}", "/Login app+auth"},
		{both, "{path: /Login, pool: app}, {path: /login, rate_limit: 1/m, pool: app}", "/Login app"},
		{"{address: 127.0.0.1, port: 443, protocol: https, " + certificates + ", client_auth: {ca: all, mode: optional}}, " +
			"{address: 127.0.0.1, port: 444, protocol: https, " + staffOnly, "{pool: app}",
			":443 host=admin.test 403, :443 host=admin.test cert app, :443 app"},
		{both, "{path: /api, basic_auth: u, pool: admin}, {basic_auth: u, pool: app}", "/API app+auth"},
		{both, "{path: /api, basic_auth: admins, pool: app}, {basic_auth: u, pool: app}", "/API 400"},
		{both, "{path: /x, answer: 403}, {path: /Login, pool: app}, {path: /login, rate_limit: 1/m, pool: app}", "/Login app"},
		{both, "{path: /x, answer: 403}, {path: /Admin, pool: app}, {path: /admin, basic_auth: u, pool: admin}", "/Admin app"},
		{both, "{path: /a, pool: app}, {path: /b, answer: 204}", "/a/%252e%252e/x 400, /b/%252e%252e/x 204, /c/%252e%252e/x 404"},
		{both, "{not: {path: /Admin}, pool: app}", "/admin 400, /Admin 404"},
		{both, "{server_name_regexp: '^admin[.]', basic_auth: u, pool: app}" + rest, ":443 sni=www.test host=admin.test 421"},
		{both, "{server_name: admin.test, path: {regexp: '/$'}, answer: 403}" + rest, ":443 host=admin.test /a/ 421"},
		{both, "{server_name: admin.test, basic_auth: u, pool: app}, {listener: 80, pool: app}", ":80 host=admin.test app"},
		{httpsListener + ", {address: 127.0.0.1, port: 444, protocol: https, " + staffOnly, "{listener: 443, path: /own, pool: app}" + rest,
			":443 host=admin.test /own app, :443 host=admin.test /.well-known/acme-challenge/a-1 403, :443 host=admin.test nocert 403"},
		{both, "{not: {path: /admin}, pool: app}", "/admin 404, /Admin 400, /About app"},
		{both, "{not: {path: /Admin}, pool: app}, {basic_auth: u, pool: app}", "/admin 400, /Admin app+auth"},
		{both, "{not: {path: /static}, pool: app}, {pool: admin}", "/Static app"},
		{both, "{not: {path: {exact: /up}}, basic_auth: u, pool: app}" + rest, "/up app, /UP app+auth, /up/ app+auth"},
		{"{address: 127.0.0.1, port: 80, basic_auth: u}", "{path: /admin, pool: app}, {basic_auth: false, pool: app}", "/Admin 400"},
		{both, "{server_name: admin.test, basic_auth: u, pool: app}" + rest,
			":443 sni=admin.test host=admin.test app+auth, :443 host=admin.test 421, :443 sni=www.test host=Admin.test. 421, " +
				":443 sni=other.test app, :80 host=admin.test 403, :80 app"},
		{both + ", {address: 127.0.0.1, port: 444, protocol: https, " + staffOnly,
			"{path: /old, redirect: /}, {listener: 80, path: /internal, pool: app}" + rest,
			":80 host=admin.test 403, :443 host=admin.test 403, :444 host=admin.test app, :80 host=admin.test /old 302, " +
				":80 host=admin.test /internal app, :80 host=admin.test /.well-known/acme-challenge/a-1 app, " +
				":80 host=admin.test /.well-known/acme-challenge/../../x 403, :80 app"},
		{tcpListener + ", {address: 127.0.0.1, port: 443, protocol: tls}",
			"{client: 192.0.2.0/24, answer: 403}, {without_tls: true, pool: admin}" + rest,
			":5432 403, :443 403, :443 notls 403, :5432 10.0.0.1 app, :443 notls 10.0.0.1 admin"},
		{tcpListener, "{listener: 5432, client: 10.0.0.0/8, pool: admin}, {listener: 5432, answer: 403}" + rest, "403, 10.0.0.1 admin"},
		{plainListener + ", " + tcpListener, "{client: 192.0.2.0/24, answer: 503}, {answer: 404}, {listener: 5432, pool: app}", ":5432 app"},
	} {
		t.Run(row.routes, func(t *testing.T) {
			f := parseSite(t, row.listeners, threePools, row.routes)
			if err := f.Warnings.Refusal(); err != nil {
				t.Error(err)
			}
			expect(t, f, row.outcomes)
		})
	}
}

func TestListenersWithoutRestrictionsHaveNoGuards(t *testing.T) {
	both := plainListener + ", " + httpsListener
	for _, row := range []struct{ listeners, routes string }{
		{both, "{path: /a, pool: app}"},
		{both, "{host: admin.test, basic_auth: u, pool: app}"},
		{both, "{alpn: h2, path: /admin, answer: 403}"},
		{both, "{listener: 443, not: {path: /admin}, pool: app}"},
		{both, "{not: {host: admin.test}, pool: app}"},
		{both, "{not: {path: /up}, redirect: /up}"},
		{"{address: 127.0.0.1, port: 80, basic_auth: u}", "{path: /a, pool: app}"},
		{tcpListener + ", {address: 127.0.0.1, port: 444, protocol: https, " + staffOnly, "{pool: app}"},
	} {
		if New(parseSite(t, row.listeners, threePools, row.routes)).guards[0] != nil {
			t.Errorf("%s: the first listener has guards", row.routes)
		}
	}
}

// Most requests must not pay for the restrictions of others.
func TestOnlyDoubtfulRequestsAreRespelled(t *testing.T) {
	listeners := httpsListener + ", {address: 127.0.0.1, port: 444, protocol: https, " + staffOnly
	const rest = ", {pool: app}"
	for _, row := range []struct{ routes, request string }{
		{"{path: /admin, answer: 403}" + rest, "/about"},
		{"{path: /admin, answer: 403}" + rest, "/a//b"},
		{"{path: /About, pool: app}, {path: /admin, answer: 403}", "/About"},
		{"{path: /admin, answer: 403}, {not: {host: a.test}, pool: app}", "/about"},
		{"{server_name: a.test, answer: 403}" + rest, "sni=www.test /about"},
		{"{pool: app}", "sni=other.test /about"},
	} {
		f := parseSite(t, listeners, threePools, row.routes)
		r := requestOf(f, strings.Fields(row.request))
		if i, why := New(f).Match(r); i < 0 || r.canonical[0] != nil {
			t.Errorf("%s with %s: route %d, %s, respelled as %q", row.request, row.routes, i, why, r.canonical[0])
		}
	}
}

func TestSpellings(t *testing.T) {
	for path, want := range map[string]string{"/": "[/]", "/A": "[/a]", "/A/": "[/a/ /a]"} {
		if got := fmt.Sprintf("%s", new(Request).spellings([]byte(path))); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestAsteriskIsNoChallenge(t *testing.T) {
	if isChallenge([]byte("*")) {
		t.Error("OPTIONS * needs no certificate")
	}
}
