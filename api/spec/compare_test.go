package spec

import (
	"slices"
	"strings"
	"testing"
)

const compared = `
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, scheduler: wrr, checks: {type: http, uri: /old}, real_servers: [10.0.0.11, 10.0.0.12]}
  - {name: dns, address: 192.0.2.10, port: 53, protocol: udp, pool: names}
timeouts: {tcp: 15m}
listeners: [{address: 0.0.0.0, port: 8000}]
pools: [{name: a, port: 8001, real_servers: [10.0.0.11]}]
routes: [{path: /one, pool: a}, {path: /two, pool: a}]
`

func TestCompare(t *testing.T) {
	read := func(text string) *Spec {
		t.Helper()
		f, err := ParseSpec("f.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return &f.Spec
	}
	if got := Compare(read(compared), read("# a comment\n"+compared)); got != nil {
		t.Errorf("equal specifications: %q", got)
	}
	for _, tc := range []struct{ from, to, want string }{
		{"[192.0.2.10]", "[192.0.2.10, 192.0.2.11]", "+ vip: 192.0.2.11"},
		{"wrr", "wlc", "+ web: scheduler: wlc"},
		{"wrr", "wrr, min_servers: 1", "+ web: min_servers: 1"},
		{"wrr", "wrr, health: {panic_threshold: 99}", "+ web: health: {panic_threshold: 99}"},
		{"wrr", "wrr, forwarding: tunnel", "+ web: real server: {address: 10.0.0.11, forwarding: tunnel}"},
		{"/old", "/new", `uri: "/new"}`},
		{"10.0.0.12", "{address: 10.0.0.12, drain: true}", "+ web: real server: {address: 10.0.0.12, drain: true}"},
		{"10.0.0.11, 10.0.0.12", "10.0.0.12, 10.0.0.11", "~ the order of real servers of web differs"},
		{"pool: names", "pool: nmaes", "+ dns: pool: nmaes"},
		{"port: 53", "port: 54", "- service: dns (UDP 192.0.2.10:53)"},
		{"port: 53", "port: 54", "+ dns: pool: names"},
		{"15m", "20m", "+ timeouts: {tcp: 20m}"},
		{"8000", "8080", "+ listener: {address: 0.0.0.0, port: 8080}"},
		{"8001", "8002", "+ pool: {name: a, port: 8002, real_servers: [10.0.0.11]}"},
		{"{path: /one, pool: a}, {path: /two, pool: a}", "{path: /two, pool: a}, {path: /one, pool: a}", "~ the order of routes differs"},
		{"timeouts", "drained: [x]\ntimeouts", "+ drained: x"},
	} {
		got := Compare(read(compared), read(strings.Replace(compared, tc.from, tc.to, 1)))
		if !slices.ContainsFunc(got, func(line string) bool { return strings.HasSuffix(line, tc.want) }) {
			t.Errorf("%s: no line ends with %q in\n%s", tc.to, tc.want, strings.Join(got, "\n"))
		}
	}
}
