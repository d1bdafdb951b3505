//test:pure

package haproxy

import (
	"strconv"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func imported(t *testing.T, text string) (*distconf.File, string) {
	t.Helper()
	r := importtest.Import(t, Read, text)
	return r.File, r.Text
}

// outcome returns the destination of a request such as "80 GET host/path" from a client with additional header fields.
func outcome(f *distconf.File, request, client string, more ...string) string {
	words := strings.Fields(request)
	host, path, _ := strings.Cut(words[2], "/")
	port, _ := strconv.ParseUint(words[0], 10, 16)
	q := importtest.Request{Port: uint16(port), Method: words[1], Host: host, Target: "/" + path, Client: client, Fields: more}
	return importtest.Result{File: f}.Outcome(q)
}

func TestRules(t *testing.T) {
	f, text := imported(t, `
defaults
	mode http
frontend www
	bind :80
	bind :443 ssl crt /etc/site.pem
	monitor-uri /alive
	acl acme path_beg /.well-known/acme-challenge/
	acl admin path_beg -i /admin
	acl office src 10.0.0.0/8
	acl shop hdr(host) -i shop.example.com
	acl shop hdr_end(host) -i .shop.example.com
	acl static path_end .css .js
	http-request redirect scheme https code 301 if !{ ssl_fc } !acme
	http-request deny if admin !office
	http-request return status 418 content-type text/plain string "tea" if { method POST } { path /tea }
	http-request redirect location /new code 303 if { path_reg ^/old[0-9]+$ } or { path /older }
	use_backend acme if acme
	use_backend static if static !shop
	use_backend shop if shop
	use_backend beta if { cook(beta) -m found } || { urlp(beta) 1 }
	default_backend app
backend acme
	server s 10.0.0.1:80
backend static
	server s 10.0.0.2:80
backend shop
	http-request replace-path ^/cart/(.*) /shop/\1
	server s 10.0.0.3:80
backend beta
	server s 10.0.0.4:80
backend app
	http-request set-path /v2%[path] if { hdr(X-Version) 2 }
	server s 10.0.0.5:80
`)
	if strings.Contains(text, "not translated") {
		t.Error(text)
	}
	for _, tc := range []struct{ request, client, more, want string }{
		{"80 GET a/x", "10.1.1.1", "", "301 https://a/x"},
		{"80 GET a/.well-known/acme-challenge/t", "10.1.1.1", "", "acme /.well-known/acme-challenge/t"},
		{"80 GET a/alive", "10.1.1.1", "", "200"},
		{"443 GET a/x?q=1", "10.1.1.1", "", "app /x?q=1"},
		{"443 GET a/ADMIN", "192.0.2.1", "", "403"},
		{"443 GET a/admin", "10.1.1.1", "", "app /admin"},
		{"443 GET a/admin/x.css", "10.1.1.1", "", "static /admin/x.css"},
		{"443 POST a/tea", "10.1.1.1", "", "418"},
		{"443 GET a/tea", "10.1.1.1", "", "app /tea"},
		{"443 GET a/old7", "10.1.1.1", "", "303 /new"},
		{"443 GET a/older", "10.1.1.1", "", "303 /new"},
		{"443 GET a/olderx", "10.1.1.1", "", "app /olderx"},
		{"443 GET Shop.example.com/x.js", "10.1.1.1", "", "shop /x.js"},
		{"443 GET a.shop.example.com/cart/7", "10.1.1.1", "", "shop /shop/7"},
		{"443 GET ashop.example.com/cart/7", "10.1.1.1", "", "app /cart/7"},
		{"443 GET a/x", "10.1.1.1", "Cookie: beta=1", "beta /x"},
		{"443 GET a/x?beta=1", "10.1.1.1", "", "beta /x?beta=1"},
		{"443 GET a/x?beta=2", "10.1.1.1", "", "app /x?beta=2"},
		{"443 GET a/x", "10.1.1.1", "X-Version: 2", "app /v2/x"},
	} {
		var more []string
		if tc.more != "" {
			more = append(more, tc.more)
		}
		if got := outcome(f, tc.request, tc.client, more...); got != tc.want {
			t.Errorf("%s from %s with %q: got %q, want %q\n%s", tc.request, tc.client, tc.more, got, tc.want, text)
		}
	}
}

// Backend names can be built from the request, through a map or directly.
func TestDynamicBackends(t *testing.T) {
	names := filetest.Temp(t, "hosts.map", "# sites\nshop.example.com shop\nblog.example.com blog\nnone.example.com none\n")
	for _, use := range []string{"use_backend bk_%[req.hdr(host),lower,map(" + names + ",app)]",
		"use_backend bk_%[req.hdr(host),field(1,:)]\n\tdefault_backend bk_app"} {
		f, text := imported(t, "defaults\n\tmode http\nfrontend www\n\tbind :80\n\t"+use+"\nbackend bk_shop\n\tserver s 10.0.0.1:80\n"+
			"backend bk_blog\n\tserver s 10.0.0.2:80\nbackend bk_app\n\tserver s 10.0.0.3:80\nbackend bk_blog.example.com\n\tserver s 10.0.0.4:80\n")
		want := map[string]string{"shop.example.com": "bk_shop", "blog.example.com": "bk_blog", "other": "bk_app"}
		if strings.Contains(use, "default_backend") {
			want = map[string]string{"shop.example.com": "bk_app", "blog.example.com": "bk_blog.example.com", "other": "bk_app"}
		}
		for host, pool := range want {
			if got := outcome(f, "80 GET "+host+"/", "10.1.1.1"); got != pool+" /" {
				t.Errorf("%s: got %s, want %s\n%s", host, got, pool, text)
			}
		}
	}
}

func TestWords(t *testing.T) {
	env := func(name string) string { return "<" + name + ">" }
	for text, want := range map[string]string{
		`  acl a  path /x # more`:               "acl|a|path|/x",
		`reqadd X-Proto:\ https`:                "reqadd|X-Proto: https",
		`a "b c" 'd "e" $F' "g\"h"`:             `a|b c|d "e" $F|g"h`,
		`server s "${HOST}:80" "$PORT" ${HOST}`: "server|s|<HOST>:80|<PORT>|${HOST}",
		`a "" b`:                                "a||b",
		`path_reg ^/a\.b\#$`:                    `path_reg|^/a\.b#$`,
		`x\x41 "%[path]"`:                       "xA|%[path]",
	} {
		words, err := split(text, env)
		if got := strings.Join(words, "|"); err != nil || got != want {
			t.Errorf("%s: got %q, %v, want %q", text, got, err, want)
		}
	}
	if _, err := split(`a "b`, env); err == nil {
		t.Error("a quoted text without an end is accepted")
	}
}

// Any input is either rejected, or results in a configuration that a distributor accepts.
func FuzzRead(f *testing.F) {
	f.Add("defaults\n\tmode http\nfrontend a\n\tbind :80\n\tuse_backend b if { path /x } !{ src 10.0.0.1 } or { ssl_fc " +
		"}\n\tdefault_backend b\nbackend b\n\tserver s 10.0.0.1:80 check\n")
	f.Add("listen a\n\tbind *:443,:80 ssl crt x\n\tmode tcp\n\tserver s h:1 ssl sni str(x) send-proxy\n")
	f.Add("listen a :80\n mode http\n http-request set-header A %[hdr(b),lower]%ci%%\n http-request replace-path (/.*) \\1\n redirect " +
		"scheme https if !{ ssl_fc }\n server s h")
	f.Add("defaults\n mode http\nfrontend f\n bind :1\n use_backend %[path] if x\n acl x hdr_dom(host) -i a\n acl x path_reg (")
	f.Add("userlist u\n user a password $1$a$b groups g\n group g\nlisten f\n mode http\n bind :1\n stick-table store http_req_rate(1s)\n " +
		"http-request track-sc0 src\n http-request allow if { rand(3) lt 1 }\n" +
		" http-request auth if !{ http_auth_group(u) g }\n http-request deny if { sc0_http_req_rate gt 3 } !{ src ::1 }\n stick on src\n " +
		"server s h check\n http-check expect ! rstatus 4")
	f.Fuzz(func(t *testing.T, text string) {
		path := filetest.Temp(t, "haproxy.cfg", text)
		s, err := Read(path)
		if err != nil || len(s.Listeners) == 0 {
			return
		}
		if out, _, err := s.Document(); err != nil && len(s.Listeners) > 0 {
			t.Errorf("%v\n%s", err, out)
		}
		s.Report()
	})
}

func TestFieldUnderUnknownConditionIsNotAddedAgain(t *testing.T) {
	r := importtest.Import(t, Read, "listen a\n mode http\n bind :80\n server s 10.0.0.1:80\n"+
		" http-response add-header X-B b if { status 200 }\n http-response add-header X-B b\n")
	if text := string(r.Text); !strings.Contains(text, "add: {X-B: b}") || !strings.Contains(text, "never added") {
		t.Errorf("want one field and a note in\n%s", text)
	}
}

func TestChecksThatAskForARole(t *testing.T) {
	for lines, want := range map[string]bool{
		"option httpchk GET /health":                            false,
		"option httpchk GET /primary":                           true,
		"option tcp-check\ntcp-check expect string +PONG":       false,
		"option tcp-check\ntcp-check expect string role:master": true,
	} {
		f, text := imported(t, "listen db\nbind :6379\n"+lines+"\nserver s 10.0.0.1:6379 check\n")
		if got := f.Pools[0].Checks[0].SelectsRole; got != want {
			t.Errorf("%s: selects a role: %t, want %t\n%s", lines, got, want, text)
		}
	}
}

func TestBooleanConstants(t *testing.T) {
	for value, want := range map[string]string{"1": "403", "true": "403", "0": "app /", "false": "app /"} {
		r := importListen(t, "http-request deny if { bool("+value+") }")
		if got := r.Outcome(importtest.Request{Target: "/"}); got != want {
			t.Errorf("bool(%s): got %q, want %q\n%s", value, got, want, r.Text)
		}
	}
}
