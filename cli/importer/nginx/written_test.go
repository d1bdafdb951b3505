package nginx

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cli/importer/importtest"
)

const writtenValues = `worker_processes 4; # named
events {
worker_connections 512; # named
}
http {
sendfile on; # named
large_client_header_buffers 4 8k;
resolver 127.0.0.1:8600; # named
upstream app {
server 10.0.0.1 weight=2;
server 10.0.0.1:80; # named
server 10.0.0.2 max_conns=2; # named
server app.test backup; # named
keepalive 8; # named
keepalive_timeout 1s; # named
hash $cookie_a; # named
}
server {
listen 80 so_keepalive=on; # named
keepalive_timeout 1s; # named
set_real_ip_from 10.0.0.0/8;
real_ip_header CF-Connecting-IP; # named
location / {
proxy_pass http://app;
proxy_http_version 1.1;
proxy_read_timeout 1d;
client_max_body_size 1g; # named
client_body_timeout 2s; # named
proxy_ignore_client_abort on; # named
proxy_next_upstream timeout http_503; # named
gzip on;
gzip_min_length 1k;
gzip_comp_level 9; # named
} }
server {
listen 81;
proxy_set_header Connection close; # named
location / { client_max_body_size 16m; proxy_pass http://10.0.0.3; }
} }
stream {
server { listen 82; proxy_timeout 3s; proxy_pass 10.0.0.4:1; }
}`

func TestWrittenValuesAreCarriedOrNamed(t *testing.T) { importtest.ExpectNamed(t, Read, writtenValues) }

func TestTimeoutsStayInTheirPlace(t *testing.T) {
	r := importtest.Import(t, Read, writtenValues)
	var got []string
	for _, x := range r.File.Routes {
		if x.Pool >= 0 {
			got = append(got, fmt.Sprint(cmp.Or(x.Timeouts.Tunnel, r.File.Timeouts.Tunnel), cmp.Or(x.Timeouts.Client, r.File.Timeouts.Client)))
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, []string{"1h0m0s 30s", "24h0m0s 1m0s", "3s 30s"}) || r.File.Timeouts.KeepAlive != time.Minute {
		t.Errorf("got %q\n%s", got, r.Text)
	}
}

func TestOnlyWrittenRetriesAreImported(t *testing.T) {
	const next = "proxy_next_upstream error timeout http_502;"
	for directives, want := range map[string]string{
		"":                                       "<nil>",
		next:                                     "&{true [502]}",
		next + "proxy_next_upstream_tries 1;":    "<nil>",
		next + "proxy_next_upstream_timeout 5s;": "&{false [502]}",
		"proxy_next_upstream timeout off;":       "<nil>",
	} {
		if got := fmt.Sprint(importtest.Import(t, Read, upstreams+"server {"+directives+app+"}").File.Pools[0].RetryOn); got != want {
			t.Errorf("%s: got %s, want %s", directives, got, want)
		}
	}
}

func TestLocationsForAccelRedirectAreNotExact(t *testing.T) {
	for directives, want := range map[string]bool{
		"location /f { internal; proxy_pass http://other; }":                                      false,
		"location /f { internal; root /srv; }":                                                    false,
		"location = /auth { internal; proxy_pass http://other; }":                                 true,
		"location /f { internal; }":                                                               true,
		"location /f { internal; proxy_pass http://other; } auth_request /f;":                     true,
		"location /f { internal; proxy_pass http://other; } location = /g { rewrite ^ /f last; }": true,
	} {
		if r := importtest.Import(t, Read, upstreams+"server {"+directives+app+"}"); r.Exact() != want {
			t.Errorf("%s: want exact: %t\n%s", directives, want, r.Text)
		}
	}
}

func TestDamagedLines(t *testing.T) {
	if testing.Short() {
		t.Skip("imports hundreds of files")
	}
	importtest.Damage(t, Read, strings.ReplaceAll(writtenValues, "# named", ""))
}

func TestConditionOnClientHeaderIsNotExact(t *testing.T) {
	for field, want := range map[string]bool{"cf_ip": false, "x_forwarded_for": false, "other": true} {
		directives := "set_real_ip_from 10.0.0.0/8; real_ip_header CF-IP; if ($http_" + field + ") { return 403; }"
		if r := importtest.Import(t, Read, upstreams+"server {"+directives+app+"}"); r.Exact() != want {
			t.Errorf("%s: want exact: %t\n%s", field, want, r.Text)
		}
	}
}

func TestDenialsBehindProxy(t *testing.T) {
	const byField, byNetwork = "if ($http_cf_ip = 192.0.2.7) { return 403; }", "deny 10.1.0.0/16;"
	for _, row := range []struct{ rule, client, field, want string }{
		{byField, "192.0.2.7", "CF-IP: 192.0.2.7", "403"},
		{byField, "192.0.2.8", "CF-IP: 192.0.2.8", " /"},
		{byField, "10.0.0.9", "", " /"},
		{byField, "192.0.2.8", "", "501"}, // a direct client, whose field is hidden
		{byNetwork, importtest.InvalidClient, "CF-IP: x", "400"},
		{byNetwork, "10.1.0.9", "", "403"},
		{byNetwork, "2001:db8::1", "", " /"},
		{byNetwork, "192.0.2.8", "", " /"},
		{"deny 192.0.2.7;", importtest.InvalidClient, "CF-IP: x", " /"},
	} {
		r := importtest.Import(t, Read, upstreams+"server { set_real_ip_from 10.0.0.0/8; real_ip_header CF-IP;"+row.rule+app+"}")
		got := r.Outcome(importtest.Request{Target: "/", Client: row.client, Fields: []string{row.field}})
		if !strings.HasSuffix(got, row.want) || r.Exact() != (row.rule != byField) {
			t.Errorf("%q: got %s, exact: %t\n%s", row, got, r.Exact(), r.Text)
		}
	}
}

func TestInvalidForwardedForEscapesNoDenial(t *testing.T) {
	const directives = "set_real_ip_from 10.0.0.0/8; real_ip_header X-Forwarded-For; real_ip_recursive on; deny 10.0.0.0/8;"
	r := importtest.Import(t, Read, upstreams+"server {"+directives+app+"}")
	if got := r.Outcome(importtest.Request{Target: "/", Client: importtest.InvalidClient}); got != "400" || !r.Exact() {
		t.Errorf("got %s, exact: %t\n%s", got, r.Exact(), r.Text)
	}
}
