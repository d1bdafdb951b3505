package haproxy

import (
	"strings"
	"testing"
)

func TestUnixSockets(t *testing.T) {
	const text = "defaults\n mode http\nlisten www\n bind :80\n server a "
	for address, want := range map[string]string{
		"/run/a.sock":              "real_servers: ['unix:/run/a.sock']",
		"unix@/run/a@1.sock check": "real_servers: ['unix:/run/a@1.sock']",
		"unix@a.sock":              "the absolute path of a Unix socket",
		"abns@a":                   "answer: 501",
		"ipv4@10.0.0.1:81":         "real_servers: ['10.0.0.1:81']",
	} {
		if _, got := imported(t, text+address+"\n"); !strings.Contains(got, want) {
			t.Errorf("%s: want %s in\n%s", address, want, got)
		}
	}
}

func TestInvalidMessages(t *testing.T) {
	for _, option := range []string{"accept-unsafe-violations-in-http-response", "accept-invalid-http-response"} {
		f, text := imported(t, "defaults\n mode http\n option "+option+"\nfrontend www\n bind :80\n use_backend b if { path /b }\n "+
			"default_backend a\n"+
			"backend a\n server s 10.0.0.1:80\nbackend b\n no option "+option+"\n server s 10.0.0.2:80\n")
		if !f.Pools[0].LenientResponses || !f.Pools[1].LenientResponses || strings.Contains(text, "not translated") {
			t.Errorf("%s: got\n%s", option, text)
		}
	}
	if _, text := imported(t, "listen www\n mode http\n bind :80\n option accept-unsafe-violations-in-http-request\n server s "+
		"10.0.0.1:80\n"); !strings.Contains(text, "invalid requests always get 400") {
		t.Errorf("got\n%s", text)
	}
}

func TestRequestIdentifiers(t *testing.T) {
	_, text := imported(t, "frontend www\n mode http\n bind :80\n unique-id-header X-Unique-ID\n http-request set-header X-Trace "+
		"%[unique-id]\n default_backend a\nbackend a\n server s 10.0.0.1:80\n")
	if !strings.Contains(text, "X-Unique-ID: '{request_id}'") || !strings.Contains(text, "X-Trace: '{request_id}'") ||
		strings.Contains(text, "not translated") {
		t.Errorf("got\n%s", text)
	}
}

// HAProxy closes idle TCP connections after the timeouts of client and server, unless there is one for tunnels.
func TestIdleConnections(t *testing.T) {
	const db = "listen db\n mode tcp\n bind :3306\n server s 10.0.0.1:3306\n timeout client 8h\n timeout server 8h\n"
	for text, want := range map[string]string{
		db: "timeouts: {tunnel: 8h}",
		"defaults\n timeout client 30s\n timeout server 30s\nlisten www\n mode http\n bind :80\n server s 10.0.0.1:80\n" +
			db: "timeouts: {tunnel: 8h}, pool: db",
		"defaults\n timeout tunnel 1h\n" + db: "timeouts: {tunnel: 1h}",
	} {
		if _, got := imported(t, text); !strings.Contains(got, want) || strings.Contains(got, "approximated") {
			t.Errorf("%s\nwant %s in\n%s", text, want, got)
		}
	}
}

func TestSmallSettings(t *testing.T) {
	for rules, want := range map[string]string{
		"contimeout 4000\n srvtimeout 9000\n server s 10.0.0.1:80": "timeout: 9s, " +
			"connect_timeout: 4s",
		"http-request set-timeout server 5m if { path /a }\n server s 10.0.0.1:80":            "{path: {exact: /a}, timeout: 5m",
		"http-request set-timeout tunnel 8h\n server s 10.0.0.1:80":                           "timeouts: {tunnel: 8h}",
		"reqirep ^Host: Host:\\ a.internal\n server s 10.0.0.1:80":                            "set: {Host: a.internal}",
		"http-request set-header X-A %[req.hdr(CF-Ray)]\n server s 10.0.0.1:80":               "set: {X-A: '{header.CF-Ray}'}",
		"http-request use-service prometheus-exporter if { path /m }\n server s 10.0.0.1:80":  "rewrite: /metrics",
		"server-template s 3 _http._tcp.app.internal check":                                   "SRV records are not supported",
		"option tcp-check\n tcp-check expect string role:master\n server s 10.0.0.1:80 check": "expect: 'role:master'",
		"cookie SESSION prefix\n server s 10.0.0.1:80 cookie s":                               "sticky: {enabled: true, drain_timeout: 30m}",
		"default-server slowstart 60s\n server s 10.0.0.1:80\n server t 10.0.0.2:80":          "slow_start: 1m",
		"http-request return status 200 content-type text/plain string x if { path /a }\n server s 10.0.0.1:80": "{path: {exact: /a}, answer: " +
			"{status: 200, body: x, content_type: text/plain}}",
	} {
		if _, text := imported(t, "listen www\n mode http\n bind :80\n "+rules+"\n"); !strings.Contains(text, want) {
			t.Errorf("%s: want %s in\n%s", rules, want, text)
		}
	}
}
