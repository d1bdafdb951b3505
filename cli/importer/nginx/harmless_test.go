package nginx

import (
	"cmp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestHarmlessFormsKeepASiteOpen(t *testing.T) {
	const auth = "location / { auth_request /a; proxy_pass http://app; } location = /a { internal; proxy_pass http://other/check; } "
	for _, tc := range []struct{ name, upstream, server, want string }{
		{name: "long connect timeout", server: app + "proxy_connect_timeout 7d;", want: "connect_timeout: 10m"},
		{name: "long fail timeout", upstream: "fail_timeout=2h", server: app, want: "fail_timeout: 1h"},
		{name: "many failures", upstream: "max_fails=9999", server: app, want: "max_fails: 1000"},
		{name: "location without a log", server: app + "access_log /a; location /b { access_log off; }", want: "all requests are logged"},
		{name: "conditional log", server: app + "access_log /a combined if=$http_a;", want: "all requests are logged"},
		{name: "cipher suites", server: app + "listen 80 ssl;" + tls + "ssl_conf_command Ciphersuites A:B;", want: "protocol: https"},
		{name: "no Proxy field for a service", server: auth + `proxy_set_header Proxy "";`, want: "Proxy]"},
		{name: "early data for a service", server: auth + "proxy_set_header Early-Data $ssl_early_data;", want: "Early-Data]"},
		{name: "TLS field for a service", server: auth + "proxy_set_header X-Forwarded-Ssl on;", want: "X-Forwarded-Ssl: "},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := importtest.Import(t, Read,
				"upstream app { server 10.0.0.1 "+tc.upstream+"; } upstream other { server 10.0.0.2; } server { "+tc.server+" }")
			text := strings.ReplaceAll(r.Text, "\n  #    ", "")
			if got := r.Outcome(request{Target: "/"}); got != "app /" || len(r.Site.Closures) > 0 || !strings.Contains(text, tc.want) {
				t.Errorf("got %s, want an open site with %q:\n%s", got, tc.want, r.Text)
			}
		})
	}
}

func TestClientCertificatesNeedTheNameOfTheHandshake(t *testing.T) {
	const (
		port     = "listen 80 ssl;" + tls + app
		verifies = "ssl_verify_client optional; ssl_client_certificate /ca;"
		first    = "server { server_name a.test www.a.test; " + port + verifies + "}"
		several  = first + "server { server_name b.test; " + port + "} server { server_name *.c.test; " + port + verifies + "}"
	)
	for _, tc := range []struct{ name, servers, serverName, host, want string }{
		{name: "same name", serverName: "a.test", host: "a.test", want: "app /"},
		{name: "unknown host", serverName: "a.test", host: "other.test", want: "421"},
		{name: "other name of the server", serverName: "a.test", host: "www.a.test", want: "421"},
		{name: "handshake with another server", serverName: "b.test", host: "a.test", want: "421"},
		{name: "server without client certificates", serverName: "a.test", host: "b.test", want: "app /"},
		{name: "unknown name in the handshake", serverName: "other.test", host: "a.test", want: "app /"},
		{name: "no name in the handshake", host: "a.test", want: "app /"},
		{name: "wildcard", serverName: "x.c.test", host: "x.c.test", want: "app /"},
		{name: "wildcard after another handshake", serverName: "a.test", host: "x.c.test", want: "421"},
		{name: "only server", servers: first, serverName: "a.test", host: "other.test", want: "app /"},
		{name: "expression", servers: first + "server { server_name ~^d; " + port + "}", serverName: "d.test", host: "a.test", want: "421"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := importtest.Import(t, Read, upstreams+cmp.Or(tc.servers, several))
			if got := r.Outcome(request{Target: "/", ServerName: tc.serverName, Host: tc.host}); got != tc.want {
				t.Errorf("got %s, want %s\n%s", got, tc.want, r.Text)
			}
		})
	}
}

// The comments of a closed site have a pool and a route that work, keep the access rules, and show no credentials.
func TestClosedRouteHasADraft(t *testing.T) {
	r := importtest.Import(t, Read, upstreams+`server { location / { return 404; } location /a/ { frobnicate on; auth_basic x;
		auth_basic_user_file /f; proxy_set_header Authorization "Bearer hunter2"; proxy_pass http://app/b/; } }`)
	if got := r.Outcome(request{Target: "/a/x"}); got != "password 501" || strings.Contains(r.Text, "hunter2") {
		t.Fatalf("got %s\n%s", got, r.Text)
	}
	opened := strings.NewReplacer("pools: []", "pools:", "\n  # - ", "\n  - ").Replace(r.Text)
	for _, key := range []string{"basic_auth", "max_body_size", "strip_prefix", "add_prefix", "rewrite_location", "request_headers",
		"response_headers", "pool"} {
		opened = strings.ReplaceAll(opened, "\n  #   "+key+":", "\n    "+key+":")
	}
	var err error
	r.File, err = distconf.Parse("", []byte(opened))
	if err != nil {
		t.Fatalf("%v\n%s", err, opened)
	}
	if got := r.Outcome(request{Target: "/a/x"}); got != "password app /b/x" {
		t.Errorf("got %s\n%s", got, opened)
	}
}
