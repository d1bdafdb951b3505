package spec

import (
	"strings"
	"testing"
)

func TestCommonMistakesGetHints(t *testing.T) {
	service := func(options string) string {
		return "vips: [192.0.2.10]\nservices: [{address: 192.0.2.10, port: 80, " + options + "}]\n"
	}
	distributed := func(pool, route string) string {
		return "vips: []\nservices: []\nlisteners: [{address: 0.0.0.0, port: 80}]\n" +
			"pools: [{name: a, port: 80, real_servers: [10.0.0.1], " + pool + "}]\nroutes:\n  - " + route + "\n"
	}
	const block = "vips: [192.0.2.10]\nservices:\n  - name: web\n    address: 192.0.2.10\nPORT\n    real_servers: []\n"
	for _, tc := range []struct{ text, want string }{
		{service("checks: {type: http, path: /health}, real_servers: []"), "write uri: /health"},
		{service("checks: {type: http, url: /health}, real_servers: []"), "did you mean uri?"},
		{service("scheduler: roundrobin, real_servers: []"), "did you mean rr?"},
		{service("scheduler: leastconn, real_servers: []"), "did you mean wlc?"},
		{service("balance: rr, real_servers: []"), "did you mean scheduler?"},
		{service("servers: []"), "did you mean real_servers?"},
		{service("scheduler: rr, real_servers: [10.0.0.1, {address: 10.0.0.2, weight: 2}]"), "rr ignores the weights"},
		{service("scheduler: rr, real_servers: [10.0.0.1, {address: 10.0.0.2, weight: 0}]"), ""},
		{service(`real_servers: [10.0.0.1:80, {address: "10.0.0.2:80"}]`), ""},
		{service("real_servers: [10.0.0.1:81]"), "81 differs from the service's port 80"},
		{service("real_servers: []") + "timeouts: {keep_alive: 5s}", "is for distributors, and requires listeners"},
		{distributed("balance: rr", "{pool: a}"), "did you mean roundrobin?"},
		{distributed("scheduler: rr", "{pool: a}"), "did you mean balance?"},
		{distributed("", "{uri: /a, pool: a}"), "did you mean path?"},
		{distributed("", "{host: *.example.com, pool: a}"), `6:12: a value that starts with * must be quoted: write "*.example.com"`},
		{distributed("", "host: *.example.com\n    pool: a"), `write "*.example.com"`},
		{distributed("", "{redirect: https://{host}{path}}"), `a value that contains braces must be quoted: write "https://{host}{path}"`},
		{distributed("", "redirect: {path}/index.html"), `write "{path}/index.html"`},
		{distributed("", "{host: *missing, pool: a}"), "*missing is undefined"},
		{strings.Replace(block, "PORT", "      port: 80", 1), "5:7: wrong indentation: the line is indented by 6 spaces"},
		{strings.Replace(block, "PORT", "   port: 80", 1), "5:4: wrong indentation"},
	} {
		got := ""
		if f, err := ParseSpec("f.yaml", []byte(tc.text)); err != nil {
			got = err.Error()
		} else if len(f.Warnings) > 0 {
			got = f.Warnings.Error()
		}
		if !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%s\n got %s\nwant %s", tc.text, got, tc.want)
		}
	}
}
