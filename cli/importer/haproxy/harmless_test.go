package haproxy

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
)

func TestHarmlessForms(t *testing.T) {
	const cookie = "http-response replace-header Set-Cookie "
	for _, tc := range []struct {
		name, lines, outcome, want string
		removesCookies             bool
	}{
		{name: "long connect timeout", lines: "timeout connect 1h", outcome: "app /", want: "connect_timeout: 10m"},
		{name: "secure cookies", lines: cookie + `(.*) \1;\ Secure`, outcome: "app /", want: "cookie_flags: {secure: true}"},
		{name: "one cookie", lines: cookie + `^(id=.*)$ "\1; HttpOnly; SameSite=Lax"`, outcome: "app /", want: "same_site: lax"},
		{name: "cookie that loses a part", lines: cookie + `(.*);.* \1;\ Secure`, outcome: "app /", removesCookies: true},
		{name: "silent requests", lines: "http-request set-log-level silent if { path /a }", outcome: "app /", want: "all requests are logged"},
		{name: "draft of a closed backend", lines: "frobnicate", outcome: "501", want: "# - {name: app, "},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := importtest.Import(t, Read, "defaults\n mode http\nfrontend web\n bind :80\n default_backend app\n"+
				"backend app\n server s 10.0.0.1:80\n "+tc.lines+"\n")
			text := strings.ReplaceAll(r.Text, "\n  #    ", "")
			got := r.Outcome(importtest.Request{Target: "/"})
			if got != tc.outcome || !strings.Contains(text, tc.want) || strings.Contains(text, "remove: Set-Cookie") != tc.removesCookies {
				t.Errorf("got %s, want %s and %q:\n%s", got, tc.outcome, tc.want, r.Text)
			}
		})
	}
}

// HAProxy 2.6 warns that it ignores such a rule, but applies it if the backend has mode http.
func TestRuleOfATCPFrontendBeforeAnHTTPBackend(t *testing.T) {
	r := importtest.Import(t, Read, "frontend web\n mode tcp\n bind :80\n http-response deny\n default_backend app\n"+
		"backend app\n mode http\n server s 10.0.0.1:80\n")
	if got := r.Outcome(importtest.Request{Target: "/"}); got != "501" {
		t.Errorf("got %s\n%s", got, r.Text)
	}
}

func TestReturnAsTheActionOfARateLimit(t *testing.T) {
	for status, want := range map[string]string{"429": "app /", "200": "501"} {
		r := importListen(t, "stick-table type ip size 1m store http_req_rate(10s)\nhttp-request track-sc0 src\n"+
			"http-request return status "+status+" content-type text/plain string later if { sc_http_req_rate(0) gt 20 }")
		if got := r.Outcome(importtest.Request{Target: "/"}); got != want || strings.Contains(r.Text, "rate_limit") != (want != "501") {
			t.Errorf("%s: got %s, want %s\n%s", status, got, want, r.Text)
		}
	}
}

func TestTextIsNoPlaceholder(t *testing.T) {
	for line, want := range map[string]string{
		"redirect location /a/{host}$1 if { path_reg ^/(x) }":    "302 /a/%7Bhost%7D%241",
		`http-request redirect location "/é {query}%%20%[path]"`: "302 /%C3%A9%20%7Bquery%7D%20/x",
		"redirect location /a set-cookie a={client}":             "501",
		"http-request replace-path ^/(.*) /a$1":                  "501",
		"http-request set-header Host {%[str(client)]}":          "501",
	} {
		r := importListen(t, line)
		if got := r.Outcome(importtest.Request{Target: "/x"}); got != want {
			t.Errorf("%s: got %s, want %s\n%s", line, got, want, r.Text)
		}
	}
}
