package nginx

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/importtest"
)

type request = importtest.Request

const (
	upstreams = "upstream app { server 10.0.0.1; } upstream other { server 10.0.0.2; }\n"
	app       = " location / { proxy_pass http://app; } "
	tls       = " ssl_certificate /c; ssl_certificate_key /k; "
)

// An unknown directive, or a missing file, closes all that it could apply to and nothing else.
func TestUnknownDirectivesCloseTheirScope(t *testing.T) {
	const text = `%[1]s events {} http { %[2]s upstream app { server 10.0.0.1; %[3]s } upstream other { server 10.0.0.2; }
		server { server_name a.test; %[4]s location / { proxy_pass http://other; }
			location /a { %[5]s proxy_pass http://app; if ($arg_x) { %[6]s } limit_except GET { %[7]s } }
			location /named { try_files $uri @app; } location @app { %[8]s proxy_pass http://other; }
			location /auth { auth_request /check; proxy_pass http://other; } location = /check { %[9]s internal; proxy_pass http://other; } }
		server { server_name b.test; location / { return 200 ok; } } }
		stream { %[10]s server { listen 5432; %[11]s proxy_pass 10.0.0.3:5432; } }`
	requests := []request{
		{Target: "/"}, {Target: "/a"}, {Target: "/a?x=1"}, {Target: "/a", Method: "PUT"}, {Target: "/named"}, {Target: "/auth"},
		{Target: "/", Host: "b.test"}, {Port: 5432},
	}
	for place, want := range []string{
		"XXXXXXXX", "XXXXXXX.", ".XXX....", "XXXXXX..", ".XXX....", "..X.....", "...X....", "....X...", ".....X..", ".......X", ".......X",
	} {
		for _, unknown := range []string{"frobnicate on;", "frobnicate off;", "access_by_lua_block { x() }", "include missing.conf;"} {
			var places []any
			for i := range 11 {
				places = append(places, map[bool]string{true: unknown}[i == place])
			}
			r, got := importtest.Import(t, Read, fmt.Sprintf(text, places...)), ""
			for _, q := range requests {
				got += map[bool]string{true: "X", false: "."}[r.Outcome(q) == "501" || r.Outcome(q) == "closed"]
			}
			if got != want || len(r.Site.Closures) == 0 || r.Site.Report().Count(importer.NotTranslated) != 1 {
				t.Errorf("%s in place %d: closed are %s, want %s\n%s", unknown, place+1, got, want, r.Text)
			}
		}
	}
}

func TestRestrictionsStayInForce(t *testing.T) {
	const auth = "auth_basic x; auth_basic_user_file /f; "
	for _, tc := range []struct {
		server string
		request
		want string
	}{
		{app + `location ~ /\.(?!well-known) { deny all; }`, request{Target: "/.git/config"}, "403"},
		{app + `location ~ /\.(?!well-known) { deny all; }`, request{Target: "/.well-known/x"}, "app /.well-known/x"},
		{app + `location ~ (?<!a)/b { deny all; }`, request{Target: "/x/b"}, "501"},
		{app + `location ~ (?<!a)/b { deny all; }`, request{Target: "/x"}, "app /x"},
		{app + `location ~ (.)\1 { deny all; }`, request{Target: "/x"}, "501"},
		{app + `location ~ \.php$ { deny all; }`, request{Target: "/a;x.php"}, "403"},
		{app + `location ~ \.php$ { deny all; }`, request{Target: "/a.php%0a"}, "400"},
		{"location / { deny all; } location ~* ^/s/ { proxy_pass http://app; }", request{Target: "/%c5%bf/"}, "400"},
		{app + `location ~ [\x80-\xff] { deny all; }`, request{Target: "/%ff"}, "403"},
		{app + `location ~ [\x7f-\xff] { deny all; }`, request{Target: "/%e2%82%ac"}, "403"},
		{app + `location ~ [\x7f-\xff] { deny all; }`, request{Target: "/a"}, "app /a"},
		{app + `location ~ \xd0 { deny all; }`, request{Target: "/%d0%b0"}, "501"},
		{app, request{Target: "/", Method: "TRACE"}, "405"},
		{app, request{Target: "/../etc/passwd"}, "400"},
		{app, request{Target: "/a..b?c=/../"}, "app /a..b?c=/../"},
		{app + `location ~ ";" { deny all; }`, request{Target: "/a;x"}, "403"},
		{"location / { deny all; } location /open/ { proxy_pass http://app; }", request{Target: "/open;x/"}, "403"},
		{"location / { deny all; } location /open/ { proxy_pass http://app; }", request{Target: "/open/a;x"}, "app /open/a;x"},
		{"location / { " + auth + "try_files $uri @app; } location @app { proxy_pass http://app; }", request{Target: "/"}, "password app /"},
		{"location / { try_files $uri =404; proxy_pass http://app; }", request{Target: "/"}, "501"},
		{"location / { limit_except GET { " + auth + "} proxy_pass http://app; }", request{Target: "/", Method: "PUT"}, "password app /"},
		{"location /a/ { proxy_pass http://app; location ~ /admin { deny all; } }", request{Target: "/a/x/admin"}, "403"},
		{app + "rewrite ^/old/(.*)$ /admin/$1; location /admin/x { deny all; }", request{Target: "/old/x"}, "403"},
		{app + `rewrite ^/(\w+)/(\w+)$ /$2/$1; location /admin { deny all; }`, request{Target: "/x/admin"}, "501"},
		{app + "if ($arg_debug) { return 403; }", request{Target: "/?DEBUG=1&debug=0"}, "403"},
		{app + "if ($arg_do != read) { return 403; }", request{Target: "/?do=write&do=read"}, "403"},
		{app + "if ($http_x_forwarded_for ~ 1.2.3.4) { return 403; }", request{Target: "/"}, "501"},
		{app + "valid_referers none; if ($invalid_referer) { return 403; }", request{Target: "/"}, "501"},
		{app + "if (-f /maintenance) { return 503; }", request{Target: "/"}, "501"},
		{app + "set $args a=1;", request{Target: "/"}, "501"},
		{app + "limit_req zone=user;", request{Target: "/"}, "501"},
		{app + "proxy_intercept_errors on; error_page 500 = @x;", request{Target: "/"}, "501"},
		{app + "set_real_ip_from 10.0.0.0/8; real_ip_header X-Real-IP; real_ip_recursive on; allow 10.0.0.0/8; deny all;",
			request{Target: "/", Client: "10.0.0.9", Fields: []string{"X-Real-IP: 192.0.2.1, 10.0.0.9"}}, "501"},
		{app + "listen 80 proxy_protocol; allow 10.0.0.0/8; deny all;", request{Target: "/", Client: "10.0.0.9"}, "501"},
		{app + "listen 80 frobnicate;", request{Target: "/"}, "closed"},
		{app + "listen 80; } server { listen inside.test:80; deny all; ", request{Target: "/"}, "closed"},
		{app + "listen 80 ssl;" + tls + "ssl_verify_client on; ssl_client_certificate /ca; ssl_ocsp on;", request{Target: "/"}, "501"},
		{app + "listen 80 ssl;" + tls + "} server { listen 80 ssl; server_name b.test; ssl_verify_client on; ssl_client_certificate /ca;" + app,
			request{Target: "/", Host: "b.test"}, "400"},
		{app + "auth_request /a; location = /a { proxy_pass http://other; proxy_set_header X-Group admins; }", request{Target: "/"}, "501"},
	} {
		text := upstreams + "limit_req_zone $cookie_user zone=user:1m rate=1r/s; server { " + tc.server + "}"
		r := importtest.Import(t, Read, text)
		if got := r.Outcome(tc.request); got != tc.want || (got == "501" || got == "closed") && len(r.Site.Closures) == 0 {
			t.Errorf("%s\n%+v: got %s, want %s\n%s", tc.server, tc.request, got, tc.want, r.Text)
		}
	}
}

func TestStream(t *testing.T) {
	r := importtest.Import(t, Read, `stream { upstream a { server 10.0.0.1:1; } upstream b { server 10.0.0.2:1; }
		map $ssl_preread_server_name $to { hostnames; .a.test a; ~^(.+\.)?c\.test$ a; default b; }
		server { listen 80; ssl_preread on; deny 10.9.0.0/16; allow 10.0.0.0/8; deny all; proxy_pass $to; } }`)
	for q, want := range map[[2]string]string{
		{"10.1.1.1", "x.a.test"}: "a", {"10.1.1.1", "c.test"}: "a", {"10.1.1.1", "b.test"}: "b",
		{"10.9.1.1", "a.test"}: "closed", {"192.0.2.1", "b.test"}: "closed",
	} {
		if got := r.Outcome(request{Client: q[0], ServerName: q[1]}); got != want || len(r.Site.Closures) > 0 {
			t.Errorf("%v: got %s, want %s\n%s", q, got, want, r.Text)
		}
	}
}

func TestSettings(t *testing.T) {
	for server, want := range map[string]string{
		"location /w/ { proxy_pass http://app/; }":                                      "rewrite_location: {from: 'http://app/', to: /w/}",
		app + "proxy_redirect http://app/ $scheme://$host/x/; proxy_cookie_path / /x/;": "to: /x/}, rewrite_cookie_path: {from: /, to: /x/}",
		"resolver 127.0.0.11 valid=5s; location / { proxy_pass http://web:80; }":        "max_ttl: 5s",
		app + "listen 80; listen [::]:80;":                                              "address: [0.0.0.0, '::']",
		app + "listen 443 ssl; ssl_protocols TLSv1.3;" + tls:                            "min_tls_version: 1.3",
		app + "proxy_set_header X-Cert $ssl_client_raw_cert;":                           "remove: ['*.*', '*_*', X-Cert]",
		app: "max_body_size: 1m",
		app + "listen 443 ssl; ssl_certificate /etc/letsencrypt/c; ssl_certificate_key /k;": "certbot's renewal stops",
	} {
		got := importtest.Import(t, Read, upstreams+"server { "+server+" }").Text
		if !strings.Contains(strings.ReplaceAll(got, "\n  #    ", ""), want) {
			t.Errorf("%s: want %s in\n%s", server, want, got)
		}
	}
}

func TestCommentsHaveNoSecrets(t *testing.T) {
	r := importtest.Import(t, Read, upstreams+`env KEY=hunter2; server { ldap_password hunter2; secure_link_secret hunter2;
		secure_link_md5 "$uri hunter2"; set $key hunter2; if ($http_x_key != hunter2) { return 403 hunter2; }
		if ($http_x_key ~ "(?<!a)hunter2") { return 403; } proxy_set_header Authorization "Basic hunter2$pid";
		ssl_certificate_key "data:BEGIN KEY hunter2"; ssl_conf_command A hunter2; location /b { try_files $uri /a.php?$args&key=hunter2; }
		location /c { auth_request /missing?key=hunter2; proxy_pass http://ann:a/hunter2@app; }
		location / { proxy_pass http://ann:hunter2@app/x?key=hunter2; } location /a { frobnicate hunter2 { } } }`)
	text := fmt.Sprint(r.Site.Report(), r.Site.Closures)
	for line := range strings.Lines(r.Text) {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			text += line
		}
	}
	if strings.Contains(text, "hunter2") || !strings.Contains(text, "ldap_password") {
		t.Error(text)
	}
}
