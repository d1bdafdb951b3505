package haproxy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

type request = importtest.Request

// An unknown keyword, option or action closes all that it could apply to and nothing else.
func TestUnknownKeywordsCloseTheirScope(t *testing.T) {
	const text = "global\n%[1]s\ndefaults\n mode http\n%[2]s\n" +
		"frontend f\n bind :80 %[3]s\n%[4]s\n use_backend b if { path_beg /b }\n default_backend a\n" +
		"backend a\n server s 10.0.0.1:80\nbackend b\n%[5]s\n server s 10.0.0.2:80 check %[6]s\nbackend unused\n%[7]s\n" +
		"listen db\n mode tcp\n bind :5432\n%[8]s\n server s 10.0.0.3:5432\n"
	lines := []string{"frobnicate 1", "option frobnicate", "filter spoe", ".if feature(X)\n mode tcp\n.endif"}
	rules := []string{"tcp-request content frobnicate", "tcp-request content reject if { frobnicate }"}
	httpRules := []string{"http-request lua.check", "http-response deny", "http-request deny if { path_len gt 1 }", "reqideny ^X:"}
	for _, tc := range []struct {
		place   int
		want    string
		unknown []string
	}{
		{1, "XXX", lines[:1]}, {2, "XXX", lines}, {3, "XX.", []string{"interface eth1", "namespace a", "frobnicate"}},
		{4, "XX.", lines}, {4, "XX.", rules}, {4, "XX.", httpRules},
		{5, ".X.", lines}, {5, ".X.", rules}, {5, ".X.", httpRules},
		{5, ".X.", []string{"option external-check", "option httpchk\n http-check expect hdr name a",
			"option tcp-check\n tcp-check expect ! string a"}},
		{6, ".X.", []string{"agent-check", "track a/s", "frobnicate"}}, {7, "...", lines}, {8, "..X", lines}, {8, "..X", rules},
	} {
		for _, unknown := range tc.unknown {
			var places []any
			for i := range 8 {
				places = append(places, map[bool]string{true: unknown}[i+1 == tc.place])
			}
			r, got := importtest.Import(t, Read, fmt.Sprintf(text, places...)), ""
			for _, q := range []request{{Target: "/a"}, {Target: "/b"}, {Port: 5432}} {
				got += map[bool]string{true: "X", false: "."}[r.Outcome(q) == "501" || r.Outcome(q) == "closed"]
			}
			if got != tc.want || (len(r.Site.Closures) == 0) != (got == "...") {
				t.Errorf("%s in place %d: closed are %s, want %s\n%s", unknown, tc.place, got, tc.want, r.Text)
			}
		}
	}
}

func TestRestrictionsStayInForce(t *testing.T) {
	var networks strings.Builder
	for i := range 10_500 {
		fmt.Fprintf(&networks, "10.%d.%d.0/24\n", i/250, i%250)
	}
	blocked := filetest.Temp(t, "blocked", networks.String())
	t.Setenv("DROVER_TEST_SET", "1")
	for _, tc := range []struct {
		rules string
		request
		want string
	}{
		{"http-request deny if { src -f " + blocked + " }", request{Target: "/", Client: "10.41.249.1"}, "403"},
		{"http-request deny if { src -f /missing } { path_beg /a }", request{Target: "/a"}, "501"},
		{"http-request deny if { src -f /missing } { path_beg /a }", request{Target: "/b"}, "www /b"},
		{"http-request allow if { nbsrv(www) 1 }\n http-request deny if { path /a }", request{Target: "/a"}, "501"},
		{"http-request deny if { path_end .php }", request{Target: "/a;x.php"}, "403"},
		{"http-request redirect location /login if { path_end .php }", request{Target: "/a;x.php"}, "400"},
		{"http-request redirect location /login unless { path_beg /open/ }", request{Target: "/open;x/a"}, "400"},
		{"http-request redirect location /login unless { path_beg /open/ }", request{Target: "/open/a;b"}, "www /open/a;b"},
		{"http-request return status 200 if { path_end .php }", request{Target: "/a;x.php"}, "400"},
		{"http-request deny unless { cook(a) -m found }", request{Target: "/", Fields: []string{"Cookie: a=,"}}, "400"},
		{"http-request deny unless { cook(a) -m found }", request{Target: "/", Fields: []string{"Cookie: b=1, a="}}, "400"},
		{"http-request deny unless { cook(a) -m found }", request{Target: "/", Fields: []string{"Cookie: a=; b=1"}}, "www /"},
		{"http-request deny if { path_sub %2e }", request{Target: "/a%2eb"}, "403"},
		{"http-request deny unless { path_beg /open/ }", request{Target: "/%6fpen/"}, "403"},
		{"http-request deny unless { path_beg /open/ }", request{Target: "/open/a;b"}, "www /open/a;b"},
		{"http-request deny unless { hdr(host) -i a.test }", request{Target: "/", Host: "a.test:80"}, "403"},
		{"http-request deny unless { hdr(host) a.test }", request{Target: "/", Host: "A.test"}, "403"},
		{"http-request deny if { hdr(X-Role) guest }", request{Target: "/", Fields: []string{"X-Role: a", "X-Role: b , guest"}}, "403"},
		{"http-request del-header X-A\n http-request deny unless { hdr(X-A) -m found }", request{Target: "/", Fields: []string{"X-A: 1"}}, "403"},
		{`http-request replace-path ^/a/(.*) /\1` + "\n http-request deny if { path_beg /admin }", request{Target: "/a/admin"}, "403"},
		{`http-request replace-path /(.)/(.*) /\2/\1` + "\n http-request deny if { path_beg /admin }", request{Target: "/a/admin"}, "501"},
		{"http-request deny unless { http_auth(u) }", request{Target: "/"}, "password www /"},
		{"http-request deny if { http_auth(u) }", request{Target: "/"}, "501"},
		{"http-request allow if { http_auth(u) }\n http-request auth", request{Target: "/"}, "password www /"},
		{`http-request deny if { path_beg "${DROVER_TEST_UNSET}" }`, request{Target: "/"}, "501"},
		{".if defined(DROVER_TEST_UNSET)\n http-request deny if { path /a }\n.endif", request{Target: "/a"}, "501"},
		{".if defined(DROVER_TEST_SET)\n.else\n http-request deny\n.endif", request{Target: "/a"}, "www /a"},
		{"use_backend other if { req.body -m sub x }", request{Target: "/"}, "501"},
		{"stats uri /stats\n stats auth a:b", request{Target: "/stats/"}, "password statistics /"},
		{"stats uri /stats", request{Target: "/stats/change", Method: "POST"}, "405"},
		{"stats uri /\n http-request deny unless { src 10.0.0.0/8 }", request{Target: "/"}, "403"},
		{"disabled", request{Target: "/"}, "closed"},
		{"mode tcp\n tcp-request connection reject unless { src 10.0.0.0/255.0.0.0 }", request{}, "closed"},
		{"mode tcp\n tcp-request content accept if { src 192.0.2.0/24 }\n tcp-request content reject", request{}, "www"},
		{"mode tcp\n tcp-request content reject unless { req.ssl_sni -m end .a.test }", request{ServerName: "xa.test"}, "closed"},
		{"mode tcp\n tcp-request content reject if { req.ssl_sni -m end a.test }", request{ServerName: "xa.test"}, "closed"},
		{"mode tcp\n http-request deny", request{}, "www"},
	} {
		r := importtest.Import(t, Read, "userlist u\n user a password $1$salt$IXp9zPHZ94CMcVBXaZFPN/\nbackend other\n server s 10.0.0.2:80\n"+
			"listen www\n mode http\n bind :80\n server s 10.0.0.1:80\n "+tc.rules+"\n")
		if got := r.Outcome(tc.request); got != tc.want || got == "501" && len(r.Site.Closures) == 0 {
			t.Errorf("%s\n%+v: got %s, want %s\n%.3000s", tc.rules, tc.request, got, tc.want, r.Text)
		}
	}
}

func TestDatabasePools(t *testing.T) {
	f, text := imported(t, `listen db
		bind :5432
		option httpchk GET /primary
		default-server check on-marked-down shutdown-sessions
		server a 10.0.0.1:5432 port 8008
		server b 10.0.0.2:5432 port 8009 addr 10.0.1.2 backup
		server c 10.0.0.3:5432 backup disabled weight 10`)
	p := f.Pools[0]
	if !p.FailClosed || !p.CloseWhenDown || !p.OneBackup || p.Servers[0].CheckPort != 8008 || p.Servers[1].CheckPort != 8009 ||
		p.Servers[1].CheckAddress.String() != "10.0.1.2" || p.Servers[2].Weight != 0 || strings.Contains(text, "line ") {
		t.Error(text)
	}
}

func TestManyShadowedRules(t *testing.T) {
	text := "defaults\n mode http\nbackend app\n server a 10.0.0.1:80\nbackend api\n server a 10.0.0.2:80\nfrontend web\n bind :80\n"
	for i := range 250 {
		text += fmt.Sprintf(" use_backend app if { hdr(host) -i s%d.test }\n use_backend api if { hdr(host) -i s%[1]d.test } { path_beg /api "+
			"}\n", i)
	}
	if f, out := imported(t, text); len(f.Routes) != 252 || len(f.Pools) != 1 || len(f.Warnings) > 0 {
		t.Errorf("%d routes, warnings %v\n%.2000s", len(f.Routes), f.Warnings, out)
	}
}

func TestCommentsHaveNoSecrets(t *testing.T) {
	r := importtest.Import(t, Read, `global
		setenv KEY hunter2
	userlist u
		user a password hunter2
	listen www
		mode http
		bind :80
		acl key hdr(X-Key),crc32 hunter2
		http-request deny unless key || { urlp(key),crc32 hunter2 } || { http_auth(u) }
		http-request set-header Authorization "Basic hunter2%[pid]"
		http-request deny if { path /a } { http_auth_bearer -m str hunter2 } || { http_auth_pass hunter2 }
		http-request deny if { path /b } { src,hmac(sha256,hunter2),hex a }
		http-request deny if { path /c } { capture.req.hdr(0) hunter2 }
		http-request redirect prefix https://a.test/?a=1&key=hunter2%[pid] if { path /d }
		server t ann:hunter2@10.0.0.2:80 set-proxy-v2-tlv-fmt(0xE0) hunter2
		http-request lua.check hunter2
		stats auth a:hunter2
		stats scope .
		option tcp-check
		tcp-check send-lf AUTH\ hunter2
		option httpchk GET / HTTP/1.1\r\nAuthorization:\ hunter2
		http-check send hdr Authorization hunter2 body x
		frobnicate hunter2
		server s 10.0.0.1:80 check agent-send hunter2`)
	if text := fmt.Sprint(r.Site.Report(), r.Site.Closures, r.Text); strings.Contains(text, "hunter2") {
		t.Error(text)
	}
}

func TestStrictSNIWithoutItsCertificate(t *testing.T) {
	r := importListen(t, "bind :443 ssl crt /missing.pem strict-sni")
	if got := r.Outcome(importtest.Request{Port: 443, ServerName: "other.test", Target: "/"}); got != "501" {
		t.Errorf("got %s\n%s", got, r.Text)
	}
}
