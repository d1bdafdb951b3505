package commands

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cli/compare"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// sideBySide lists configurations, each with requests to which the original proxy and the imported configuration must give the same response. PORT is the proxy's port, and
// BACKEND the address of a server that returns what it has received.
var sideBySide = []struct{ program, text, requests string }{
	{"nginx", `
map $http_x_version $version { default 1; ~^2 2; }
upstream app { server BACKEND; keepalive 4; }
server {
	listen 127.0.0.1:PORT default_server;
	server_name www.example.com;
	proxy_set_header Host $host;
	proxy_set_header X-Real-IP $remote_addr;
	proxy_set_header X-Uri $request_uri;
	add_header X-Frame-Options DENY;
	add_header X-Always yes always;
	location / { proxy_pass http://app; proxy_set_header X-Version $version; proxy_hide_header X-Powered-By; }
	location /api { rewrite ^/api/(.*) /$1 break; proxy_pass http://app; }
	location /v2/ { proxy_pass http://BACKEND/two/; }
	location ^~ /files/ { proxy_pass http://app; }
	location ~* \.(css|js)$ { proxy_pass http://app; proxy_set_header X-Static 1; }
	location = /health { default_type text/plain; return 200 "ok\n"; }
	location /admin { allow 10.0.0.0/8; deny all; proxy_pass http://app; }
	location /old { rewrite ^/old/(\w+)$ /new/$1 permanent; return 410; }
	if ($request_method !~ ^(GET|HEAD)$) { return 405; }
}
server { listen 127.0.0.1:PORT; server_name *.example.org; return 301 https://www.example.com$request_uri; }
`, "/ /api/users?a=1 /apix /v2 /v2/x%20y?b=%2F /files/a.css /a/b.CSS /health /admin /administrator /old/seven /old/a/b /status/404 http://a.example.org/x?y=z POST:/ HEAD:/files/x"},
	{"haproxy", `
defaults
	mode http
	timeout connect 5s
	timeout client 30s
	timeout server 30s
frontend www
	bind 127.0.0.1:PORT
	acl api path_beg /api/
	acl office src 10.0.0.0/8
	acl shop hdr(host) -i shop.example.com
	http-request deny if { path_beg /admin } !office
	http-request redirect prefix https://www.example.com code 301 if { hdr_end(host) .example.org }
	http-request redirect location /new code 303 if { path_reg ^/old[0-9]+$ } or { path /older }
	http-request return status 200 content-type text/plain string "ok" if { path /health }
	http-request set-header X-Client %[src]
	http-response set-header X-Frame-Options DENY
	http-response del-header X-Powered-By
	use_backend api if api !shop
	default_backend app
backend api
	http-request replace-path ^/api/(.*) /\1
	server a BACKEND
backend app
	http-request set-header X-Shop 1 if { hdr(host) -i shop.example.com }
	server a BACKEND
`, "/ /api/users?a=1 /api/x%20y /apix http://shop.example.com/api/x /admin /old7 /older /oldx /health /status/404 http://a.example.org/x?y=z POST:/ HEAD:/"},
	{"nginx", `
map $http_origin $cors { default ""; ~^https $http_origin; }
geo $limited { default 1; 127.0.0.0/8 0; }
map $limited $key { 0 ""; 1 $binary_remote_addr; }
limit_req_zone $key zone=few:1m rate=1r/m;
split_clients $remote_addr $share { 100% a; * b; }
upstream a { server BACKEND; }
upstream b { server 127.0.0.1:1; }
server {
	listen 127.0.0.1:PORT;
	proxy_set_header Host $http_host;
	add_header X-Cache $upstream_cache_status;
	if ($http_x_missing = "") { set $missing yes; }
	location / { try_files /none @app; }
	location @app { proxy_pass http://a; proxy_set_header X-Missing $missing; }
	location /share { proxy_pass http://$share; }
	location /limited { limit_req zone=few; proxy_pass http://a; }
	location /any { satisfy any; allow 127.0.0.0/8; deny all; auth_basic a; auth_basic_user_file USERS; proxy_pass http://a; }
	location /any/password { satisfy any; deny all; auth_basic a; auth_basic_user_file USERS; proxy_pass http://a; }
	location /all { allow 127.0.0.0/8; deny all; auth_basic a; auth_basic_user_file USERS; proxy_pass http://a; }
	location ~ /\.ht { deny all; }
	location /cors { add_header Access-Control-Allow-Origin $cors always; proxy_pass http://a; }
	location /host { return 302 https://$http_host$request_uri; }
}
`, "/ /x/y /share /limited?1 /limited?2 /limited?3 /any /any/password /all /.htaccess /cors HEAD:/"},
	{"haproxy", `
userlist staff
	user bob insecure-password builder
defaults
	mode http
	timeout connect 5s
	timeout client 30s
	timeout server 30s
frontend www
	bind 127.0.0.1:PORT
	stick-table type ip size 1k store http_req_rate(1h)
	http-request track-sc0 src
	http-request deny deny_status 429 if { sc_http_req_rate(0) gt 3600 }
	http-request allow if { path_beg /allowed }
	http-request deny if { path_beg /allowed /denied }
	http-request deny deny_status 413 if { req.body_size gt 10 }
	http-request auth realm Staff if { path_beg /staff } !{ http_auth(staff) }
	http-request return status 200 content-type text/plain string "secret" if { path /staff/secret }
	http-request set-header X-Agent %[req.hdr(User-Agent)]
	use_backend none if { rand(100) lt 0 }
	default_backend app
backend none
	server n 127.0.0.1:1
backend app
	server a BACKEND
`, "/ /allowed /denied /staff /staff/secret /staffed POST:/ HEAD:/"},
}

// received is a server that returns the request that it receives, without the fields that a distributor adds.
func received(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Powered-By", "test")
	w.Header().Set("Content-Type", "text/plain")
	if strings.HasSuffix(r.URL.Path, "/404") {
		w.WriteHeader(http.StatusNotFound)
	}
	fmt.Fprintln(w, r.Method, r.Host, r.RequestURI)
	for _, name := range slices.Sorted(func(yield func(string) bool) {
		for n := range r.Header {
			if n != "Connection" && !strings.HasPrefix(n, "X-Forwarded-") && !yield(n) {
				return
			}
		}
	}) {
		fmt.Fprintln(w, name, r.Header[name])
	}
}

// An imported configuration behaves like the original program.
func TestImportMatchesOriginalProxy(t *testing.T) {
	if testing.Short() {
		t.Skip("compares with another program")
	}
	for _, tc := range sideBySide {
		t.Run(tc.program, func(t *testing.T) {
			program := tooltest.Path(t, tc.program)
			backend := httptest.NewServer(http.HandlerFunc(received))
			defer backend.Close()
			old, fresh := fmt.Sprint(nettest.Free(t).Port()), fmt.Sprint(nettest.Free(t).Port())
			users := filetest.Temp(t, "users", "bob:{SHA}9SMYoF5RilWWASry7TjeaKwmpGg=\n")
			text := strings.NewReplacer("PORT", old, "BACKEND", strings.TrimPrefix(backend.URL, "http://"), "USERS", users).Replace(tc.text)
			dir := t.TempDir()
			file := filepath.Join(dir, tc.program+".conf")
			argv := []string{program, "-db", "-f", file}
			if tc.program == "nginx" {
				temp := ""
				for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
					temp += kind + "_temp_path " + filepath.Join(dir, kind) + ";\n"
				}
				text = "pid " + filepath.Join(dir, "pid") + ";\nerror_log stderr;\nevents {}\nhttp {\naccess_log off;\nabsolute_redirect off;\n" + temp + text + "}\n"
				argv = []string{program, "-c", file, "-p", dir, "-g", "daemon off; master_process off;"}
			}
			filetest.Write(t, file, text)
			status, out, errs := drover(t.Context(), "", "import", tc.program, file)
			if status != 0 {
				t.Fatal(errs)
			}
			runOld(t, argv, "127.0.0.1:"+old)
			f, err := distconf.Parse("new.yaml", []byte(strings.ReplaceAll(out, "port: "+old, "port: "+fresh)))
			if err != nil {
				t.Fatal(err)
			}
			p, err := proxy.New(f, nil, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer runtest.Start(t, p.Run)()
			var list []compare.Request
			for _, r := range strings.Fields(tc.requests) {
				method, rest, ok := strings.Cut(r, ":/")
				if !ok || strings.HasPrefix(r, "http") {
					method, rest = "GET", strings.TrimPrefix(r, "/")
				}
				u := "http://www.example.com/" + rest
				if strings.HasPrefix(r, "http") {
					u = r
				}
				list = append(list, compare.Request{Method: method, URL: u})
			}
			r := compare.Run(t.Context(), compare.Options{Old: "127.0.0.1:" + old, New: "127.0.0.1:" + fresh, Timeout: time.Minute, Ignore: []string{"Server", "Cache-Control", "Www-Authenticate"}, Parallel: 2}, list)
			for _, d := range r.Differences {
				if (d.What == "body" || d.What == "Content-Type") && strings.Contains(strings.ToLower(d.Old), "html") { // pages of the proxy itself
					continue
				}
				t.Errorf("%s: %q before, %q now: %v", d.What, d.Old, d.New, d.Requests)
			}
			if t.Failed() {
				t.Log(out, errs)
			}
		})
	}
}

// runOld runs a proxy until the test ends, and returns when it accepts connections.
func runOld(t *testing.T, argv []string, address string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	var log strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &log, &log, 10*time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		cmd.Wait() //nolint:errcheck // it is killed
		close(ended)
	}()
	t.Cleanup(func() {
		cmd.Process.Kill() //nolint:errcheck // may have ended
		<-ended
	})
	for {
		if c, err := net.DialTimeout("tcp", address, time.Second); err == nil {
			c.Close()
			return
		}
		select {
		case <-ended:
			t.Fatalf("%s has ended: %s", argv[0], &log)
		case <-time.After(10 * time.Millisecond):
		}
	}
}
