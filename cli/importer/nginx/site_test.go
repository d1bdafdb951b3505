package nginx

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

// A typical configuration results in exactly this file.
func TestSite(t *testing.T) {
	s, err := Read("testdata/site")
	if err != nil {
		t.Fatal(err)
	}
	got, _, err := s.Document()
	if err != nil {
		t.Fatalf("%v\n%s", err, got)
	}
	golden.Check(t, "site.yaml", string(got))
}

func TestSplitClients(t *testing.T) {
	const servers = "upstream a { server 10.0.0.1; } upstream b { server 10.0.0.2; } "
	for _, tc := range []struct{ text, want, comment string }{
		{"split_clients $remote_addr $v { 50% a; * b; } server { location / { proxy_pass http://$v; proxy_set_header Host $http_host; } }",
			"  - {percent: 50, pool: a}\n  - {pool: b}\n", "other clients"},
		{"split_clients $request_id $v { 0.5% a; * b; } server { location / { proxy_pass http://$v; proxy_set_header Host $http_host; } }",
			"  - {percent: 0.5, pool: a}\n  - {pool: b}\n", "approximated: split_clients"},
		{"split_clients $remote_addr $v { 50% x; * y; } server { location / { proxy_pass http://a; proxy_set_header Host $http_host; " +
			"proxy_set_header X-Variant $v; } }", "  - {percent: 50, request_headers: {set: {X-Variant: x}}, pool: a}\n  - {request_headers: " +
			"{set: {X-Variant: 'y'}}, pool: a}\n", "other clients"},
		{"split_clients $remote_addr $v { 10% x; 10% z; * y; } server { location / { proxy_pass http://a; proxy_set_header Host $http_host; " +
			"proxy_set_header X-Variant $v; } }", "routes:\n  - {answer: 501}\n", "a different pool"},
		{"split_clients $remote_addr $v { 50% x; * y; } server { if ($v = x) { return 403; } location / { proxy_pass http://a; " +
			"proxy_set_header Host $http_host; } }", "  - {answer: 501}\n", "can only select a pool"},
	} {
		if got, comments := document(t, servers+tc.text); !strings.Contains(got, tc.want) || !strings.Contains(comments, tc.comment) ||
			tc.comment == "" && strings.Contains(comments, "split_clients") {
			t.Errorf("%s\nwant %s and %q in\n%s%s", tc.text, tc.want, tc.comment, comments, got)
		}
	}
}

// With "satisfy any", a password replaces an address. Without a password, addresses are still checked.
func TestSatisfyAny(t *testing.T) {
	const pass = "proxy_pass http://10.0.0.1; proxy_set_header Host $http_host; "
	for text, want := range map[string]string{
		"satisfy any; allow 10.0.0.0/8; deny all; auth_basic a; auth_basic_user_file /f; ": "  - {client: 10.0.0.0/8, pool: 10.0.0.1}\n  - " +
			"{basic_auth: {users_file: /f, realm: a}, pool: 10.0.0.1}\n",
		"satisfy any; deny 10.9.0.0/16; allow 10.0.0.0/8; auth_basic a; auth_basic_user_file /f; ": "  - {client: 10.9.0.0/16, basic_auth: " +
			"{users_file: /f, realm: a}, pool: 10.0.0.1}\n" +
			"  - {client: 10.0.0.0/8, pool: 10.0.0.1}\n  - {basic_auth: {users_file: /f, realm: a}, pool: 10.0.0.1}\n",
		"satisfy any; allow 10.0.0.0/8; deny all; ": "  - {client: 10.0.0.0/8, pool: 10.0.0.1}\n  - " +
			"{answer: 403}\n",
		"satisfy all; allow 10.0.0.0/8; deny all; auth_basic a; auth_basic_user_file /f; ": "  - {client: 10.0.0.0/8, basic_auth: " +
			"{users_file: /f, realm: a}, pool: 10.0.0.1}\n  - {answer: 403}\n",
	} {
		if got, comments := document(t, "server { location / { "+text+pass+"} }"); !strings.HasSuffix(got, "answer: 405}\n"+want) ||
			strings.Contains(comments, "translated") {
			t.Errorf("%s\nwant\n%s\ngot\n%s%s", text, want, comments, got)
		}
	}
}

func TestSmallSettings(t *testing.T) {
	pages := filepath.Dir(filetest.Temp(t, "502.html", "sorry"))
	const pass = "proxy_pass http://10.0.0.1; proxy_set_header Host $http_host; "
	for _, tc := range []struct{ text, want, comment string }{
		{"server { listen 80; location / { return 301 https://$http_host$request_uri; } }",
			"redirect: {location: 'https://{host}{path}{query}', status: 301}", ""},
		{"server { listen 8080; location / { return 301 http://$http_host/x; } }",
			"redirect: {location: 'http://{host}:8080/x', status: 301}", ""},
		{`server { if ($http_user_agent = "") { return 403; } location / { ` + pass + "} }",
			"  - {not: {header: {name: User-Agent, regexp: .}}, answer: 403}\n", ""},
		{`server { error_page 502 /502.html; location ~ ^/(404|502)\.html$ { root ` + pages + `; internal; } location / { ` + pass + "} }",
			"error_pages: {502: " + pages + "/502.html}", ""},
		{"server { location / { try_files $uri @app; } location @app { " + pass + "} }", "  - {pool: 10.0.0.1}\n", ""},
		{"server { root /srv; location / { try_files $uri @app; } location @app { " + pass + "} }", "  - {pool: 10.0.0.1}\n",
			"approximated: try_files"},
		{"proxy_cache_path /var/cache keys_zone=c:1m; server { real_ip_header X-Real-IP; fastcgi_hide_header A; location / { " + pass +
			"proxy_cache off; add_header X-Cache $upstream_cache_status; } }", "  - {pool: 10.0.0.1}\n", ""},
		{"stream { server { listen 5432; proxy_timeout 2h; proxy_pass 10.0.0.1:5432; } }", "timeouts: {tunnel: 2h}", ""},
		{"server { location /.well-known/acme-challenge/ { root /var/www/certbot; } location / { " + pass + "} }", "answer: 501}",
			"no longer renewed"},
		{"server { root /srv; location ~ /\\.ht { deny all; } location / { " + pass + "} }", "  - {path: {regexp: '/\\.ht'}, answer: 403}\n", ""},
	} {
		if got, comments := document(t, tc.text); !strings.Contains(got, tc.want) || !strings.Contains(comments, tc.comment) ||
			tc.comment == "" && strings.Contains(comments, "line 1,") {
			t.Errorf("%s\nwant %s and %q in\n%s%s", tc.text, tc.want, tc.comment, comments, got)
		}
	}
}

func TestReportNamesSplitZonesAndUnsupportedPasswords(t *testing.T) {
	const limited = "{ limit_req zone=z; proxy_pass http://10.0.0.1; }"
	users := filetest.Temp(t, "users", "ann:{PLAIN}secret\n")
	for text, want := range map[string]string{
		"location /a " + limited + " location /b " + limited:                                           "counts its requests separately",
		"location / { auth_basic a; auth_basic_user_file " + users + "; proxy_pass http://10.0.0.1; }": "htpasswd -B",
	} {
		_, comments := document(t, "limit_req_zone $binary_remote_addr zone=z:1m rate=1r/s; server { "+text+" }")
		if !strings.Contains(comments, want) || strings.Contains(comments, "secret") {
			t.Errorf("%s: want %q in\n%s", text, want, comments)
		}
	}
}
