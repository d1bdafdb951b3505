package commands

import (
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/routetrace"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

const routeFile = `
distributor: {socket: ""}
listeners:
  - {address: 127.0.0.1, port: 8080}
  - {address: 127.0.0.1, port: 8443, protocol: https, certificates: [{cert: site.pem, key: site.key}]}
  - {name: db, address: 127.0.0.1, port: 9443, protocol: tls}
pools:
  - {name: app, port: 9001, real_servers: [127.0.0.1, {name: big, address: 127.0.0.1, port: 9002, weight: 3}]}
  - {name: static, port: 9003, hash: path, real_servers: [127.0.0.1]}
routes:
  - {path: /static, pool: static}
  - {host: old.example.com, redirect: "https://{host}{path}{query}"}
  - {listener: 8443, header: X-Beta, answer: 403}
  - {server_name: '*.example.com', alpn: h2, pool: static}
  - {pool: app}
`

func TestRoute(t *testing.T) {
	path := filetest.Temp(t, "d.yaml", routeFile)
	for _, tc := range []struct {
		args   string
		status int
		want   string
	}{
		{"http://example.com/static/x", 0, "listener  http 127.0.0.1:8080\nroute     1: path=/static\npool      static, by hash\nserver    127.0.0.1:9003\n"},
		{"old.example.com/a?b", 0, `listener  http 127.0.0.1:8080
route     2: host=old.example.com
redirect  302 to https://old.example.com/a?b

not taken
  1: path=/static  path /a is not /static
`},
		{"-H X-Beta:1 https://x/", 0, `listener  https 127.0.0.1:8443
route     3: listener=8443 header=X-Beta
answer    403

not taken
  1: path=/static          path / is not /static
  2: host=old.example.com  host x is not old.example.com
`},
		{"--alpn h2 tls://a.example.com", 0, `listener  tls 127.0.0.1:9443
route     4: server_name=*.example.com alpn=h2
pool      static, by hash
server    127.0.0.1:9003

not taken
  1: path=/static                 the route is for HTTP requests, and this is a TCP connection
  2: host=old.example.com         the route is for HTTP requests, and this is a TCP connection
  3: listener=8443 header=X-Beta  listener db is not 8443
`},
		{"http://x/static%2fa", 1, `listener  http 127.0.0.1:8080
refused   400: servers interpret this path differently, and the interpretations match different routes

read as /static%2Fa: default
  1: path=/static                       path /static%2Fa is not /static
  2: host=old.example.com               host x is not old.example.com
  3: listener=8443 header=X-Beta        listener 8080 is not 8443
  4: server_name=*.example.com alpn=h2  the request has no server_name; expected *.example.com

read as /static/a: path=/static
`},
		{"http://x/static/%2e%2e/", 1, "listener  http 127.0.0.1:8080\nrefused   400: servers interpret this path differently, and the interpretations match different routes\n"},
		{"http://a@b/", 1, "listener  http 127.0.0.1:8080\nrefused   400: the host is missing, or is neither a host name nor an address\n"},
	} {
		status, out, errs := drover(t.Context(), "", append([]string{"route", "--config", path}, strings.Fields(tc.args)...)...)
		if status != tc.status || out != tc.want || errs != "" {
			t.Errorf("%s: %d %s\ngot\n%s\nwant\n%s", tc.args, status, errs, out, tc.want)
		}
	}
	for args, want := range map[string]string{
		"":                       "expected one URL",
		"ftp://x":                `scheme "ftp" is not one of: http, https, tls, tcp`,
		"--listener 80 /":        `listener "80" must be one of 8080, 8443, db`,
		"--listener db http://x": "listener db has protocol tls, not http",
		"tcp://x":                "no listener has protocol tcp",
		"--client x /":           `client "x" is not an IP address`,
		"-H x /":                 `header "x" is not of the form "Name: value"`,
	} {
		status, out, errs := drover(t.Context(), "", append([]string{"route", "--config", path}, strings.Fields(args)...)...)
		if status != 2 || out != "" || !strings.Contains(errs, want) {
			t.Errorf("%q: %d %s%s", args, status, out, errs)
		}
	}
	status, out, _ := drover(t.Context(), "", "route", "--config", path, "-o", "json", "/")
	var way routetrace.Trace
	if err := json.Unmarshal([]byte(out), &way); err != nil || status != 0 || way.Position != 5 || len(way.Servers) != 2 || way.Servers[1].Percent != 75 {
		t.Errorf("%d, %v: %s", status, err, out)
	}
}

func TestRouteAsksWhichServersAreUp(t *testing.T) {
	dir := t.TempDir()
	socket, path := filepath.Join(dir, "s"), filepath.Join(dir, "d.yaml")
	nettest.ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"pools": [{"name": "static", "servers": [{"address": "127.0.0.1:9002", "state": "failed"}]},
			{"name": "app", "servers": [{"address": "127.0.0.1:9001", "state": "up"}, {"address": "127.0.0.1:9002", "state": "down"}]}]}`)
	}))
	filetest.Write(t, path, strings.Replace(routeFile, `""`, socket, 1))
	status, out, errs := drover(t.Context(), "", "route", "--config", path, "/")
	if want := "server    127.0.0.1:9001, up\nserver    big 127.0.0.1:9002, 0% of them, down\n"; status != 0 || !strings.Contains(out, want) {
		t.Errorf("%d %s\n%s\nwant %s", status, errs, out, want)
	}
}

func TestRouteShowsServersByName(t *testing.T) {
	f, err := distconf.Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: a}]\npools: [{name: a, real_servers: [{address: app.example, port: 81, weight: 3}, '10.0.0.1:80']}]"))
	if err != nil {
		t.Fatal(err)
	}
	want := []routetrace.Server{{Name: "10.0.0.1:80", Address: "10.0.0.1:80", Percent: 25}, {Name: "app.example:81", Address: "app.example:81", Percent: 75}}
	if got := routetrace.Shares(&f.Pools[0], nil); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRouteBehindProxy(t *testing.T) {
	path := filetest.Temp(t, "d.yaml", `distributor: {socket: ""}
listeners:
  - {address: 127.0.0.1, port: 80, forwarded_from: 10.0.0.0/8, client_header: CF-IP}
  - {address: 127.0.0.1, port: 81, forwarded_from: 10.0.0.0/8}
routes: [{client: 192.0.2.7, answer: 200}, {header: CF-IP, answer: 404}, {answer: 403}]`)
	for args, want := range map[string]string{
		"10.0.0.1 -H cf-ip:192.0.2.7 /":                  "1",
		"10.0.0.1 -H CF-IP:192.0.2.7 -H CF-IP:unknown /": "2",
		"192.0.2.1 -H CF-IP:192.0.2.7 /":                 "3",
		"10.0.0.1 -H X-Forwarded-For:192.0.2.7 /":        "3",
		"10.0.0.1 -H X-Forwarded-For:192.0.2.7 a:81/":    "1",
	} {
		_, out, errs := drover(t.Context(), "", append([]string{"route", "--config", path, "--client"}, strings.Fields(args)...)...)
		if !strings.Contains(out, "route     "+want) {
			t.Errorf("%s: want route %s\n%s%s", args, want, out, errs)
		}
	}
}
