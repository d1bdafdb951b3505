package lab

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// small is a valid lab; each test case introduces one error.
const small = `title: small
networks:
  - {name: lan, subnets: [10.0.0.0/24]}
hosts:
  - name: client
    role: client
    addresses: [10.0.0.2]
    run:
      - {name: web, probe: connect, target: 10.0.0.100:80}
      - {name: who, probe: arp, address: 10.0.0.100}
      - {name: talk, probe: stream, target: 10.0.0.100:7, count: 3}
  - name: rs1
    role: real-server
    addresses: [10.0.0.11]
    run:
      - {name: http, probe: http, listen: 0.0.0.0:80}
      - {name: agent, command: [sleep, "60"]}
scenario:
  - name: cut
    cut: rs1
  - wait: 1s
  - expect:
      - connections: {probe: client/web, since: cut, max_gap: 300ms}
`

func load(t *testing.T, content string) (*Config, error) {
	t.Helper()
	return Load(filepath.Dir(filetest.Temp(t, FileName, content)))
}

func TestLoad(t *testing.T) {
	c, err := load(t, small)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Hosts) != 2 || len(c.Scenario) != 3 || c.Timeout != defaultTotal {
		t.Errorf("got %+v", c)
	}
	if p := c.process("client/web").Probe; p.Every != 20*time.Millisecond || p.Timeout != 2*time.Second {
		t.Errorf("defaults of a probe: %+v", p)
	}
	var words []string
	for _, s := range c.Scenario {
		words = append(words, s.Text)
	}
	want := "cut the cable of rs1|wait 1s|expect client/web: longest gap at most 300ms since cut"
	if got := strings.Join(words, "|"); got != want {
		t.Errorf("the scenario in words:\n got %s\nwant %s", got, want)
	}
}

func TestErrorsHaveLocations(t *testing.T) {
	for _, tc := range []struct{ name, old, new, want string }{
		{"unknown key", "title: small", "titel: small", `1:1: unknown field "titel"`},
		{"no networks", "networks:\n  - {name: lan, subnets: [10.0.0.0/24]}\n", "", "networks: is required"},
		{"not a subnet", "10.0.0.0/24", "10.0.0.1/24", `3:27: networks[0]: subnets: "10.0.0.1/24" is not a subnet`},
		{"address outside", "addresses: [10.0.0.11]", "addresses: [10.9.0.11]", `14:17: hosts[1] ("rs1"): addresses: 10.9.0.11 is not in a subnet`},
		{"address twice", "addresses: [10.0.0.11]", "addresses: [10.0.0.2]", `addresses: 10.0.0.2 is already the address of client`},
		{"long name", "name: rs1", "name: realserver-one", `12:11: hosts[1] ("realserver-one"): name: "realserver-one" must be 1 to 11 characters`},
		{"name twice", "name: rs1", "name: client", `"client" is the name of two hosts`},
		{"role", "role: real-server", "role: backend", `13:11: hosts[1] ("rs1"): role: "backend" is not one of: client, director, real-server, router`},
		{"unknown probe", "probe: connect", "probe: conect", `9:28: hosts[0] ("client"): run[0] ("web"): probe: "conect" is not one of`},
		{"probe without target", ", target: 10.0.0.100:80", "", `9:9: hosts[0] ("client"): run[0] ("web"): target: is required`},
		{"field of another probe", "target: 10.0.0.100:80", "target: 10.0.0.100:80, count: 3", `count: is not supported for probes of kind connect`},
		{"no page", "target: 10.0.0.100:80", "target: 10.0.0.100:80, url: www.example.com", `url: "www.example.com" is not the URL of a page, such as http://`},
		{"page of a back end", "listen: 0.0.0.0:80", "listen: 0.0.0.0:80, from: [10.0.0.2]", `from: is not supported for probes of kind http`},
		{"both", "{name: agent, command", "{name: agent, probe: http, command", `probe: cannot be combined with command`},
		{"target without port", "10.0.0.100:80", "10.0.0.100", `target: "10.0.0.100" is not address:port`},
		{"no unit", "wait: 1s", "wait: 1", `21:11: scenario[1]: wait: "1" has no unit`},
		{"unknown host", "cut: rs1", "cut: rs7", `20:10: scenario[0]: cut: "rs7" is not a host of this lab: one of: client, rs1`},
		{"unknown interface", "cut: rs1", "cut: rs1/eth4", `rs1 has no interface "eth4"`},
		{"two actions", "cut: rs1", "cut: rs1\n    wait: 1s", `19:5: scenario[0]: a step requires exactly one of`},
		{"no action", "    cut: rs1\n", "", `19:5: scenario[0]: a step requires exactly one of`},
		{"unknown process", "cut: rs1", "kill: rs1/nginx", `kill: "rs1/nginx" is not a process of this lab`},
		{"unknown mark", "since: cut", "since: cuts", `23:49: scenario[2]: expect[0]: connections: since: "cuts" is not the name of this step or an earlier one`},
		{"wrong kind of probe", "probe: client/web, since", "probe: client/who, since", `"client/who" is not a probe of kind connect or udp`},
		{"expects nothing", ", max_gap: 300ms", "", `is empty: requires`},
		{"percentage", "connections: {probe: client/web, since: cut, max_gap: 300ms}", "share: {probe: client/web, server: rs1, min: 30}", `min: "30" is not a percentage`},
		{"latency of nothing", "connections: {probe: client/web, since: cut, max_gap: 300ms}", "latency: {probe: client/web, since: cut}", `latency: is empty`},
		{"latency below that of an unknown time", "connections: {probe: client/web, since: cut, max_gap: 300ms}", "latency: {probe: client/web, below: {since: cut, to: gone}}", `latency: below: since: "gone" is not the name`},
		{"latency below that of half a time", "connections: {probe: client/web, since: cut, max_gap: 300ms}", "latency: {probe: client/web, below: {since: cut}}", `latency: below: to: is required`},
		{"workers without a time", "listen: 0.0.0.0:80", "listen: 0.0.0.0:80, workers: 2", `workers: requires service_time`},
		{"service time of a client", "target: 10.0.0.100:80", "target: 10.0.0.100:80, service_time: 1s", `service_time: is not supported for probes of kind connect`},
		{"regular expression", "connections: {probe: client/web, since: cut, max_gap: 300ms}", "log: {process: rs1/agent, matches: '('}", `is not a regular expression`},
		{"file that is not there", "wait: 1s", "apply: {host: rs1, from: gone.yaml, to: x.yaml}", `"gone.yaml" is not a file in the directory of the lab`},
		{"file outside", "wait: 1s", "apply: {host: rs1, from: lab.yaml, to: ../x.yaml}", `"../x.yaml" must be a relative path inside`},
		{"from itself", "wait: 1s", "separate: {from: rs1, to: rs1}", `rs1 cannot be separated from itself`},
		{"power of an unknown host", "cut: rs1", "power_off: rs7", `20:16: scenario[0]: power_off: "rs7" is not a host of this lab`},
		{"holders without a probe", "connections: {probe: client/web, since: cut, max_gap: 300ms}", "holders: {address: 10.0.0.101, max_overlap: 0ms}",
			`23:28: scenario[2]: expect[0]: holders: address: no probe of kind arp sends requests for 10.0.0.101`},
		{"holders without a bound", "connections: {probe: client/web, since: cut, max_gap: 300ms}", "holders: {address: 10.0.0.100}", `holders: is empty`},
		{"holders on an unknown host", "connections: {probe: client/web, since: cut, max_gap: 300ms}", "holders: {address: 10.0.0.100, hosts: [rs1, rs2]}",
			`23:53: scenario[2]: expect[0]: holders: hosts: "rs2" is not a host of this lab`},
		{"measure without a beginning", "wait: 1s", "measure: {connections: client/web}", `21:14: scenario[1]: measure: since: is required`},
		{"measure nothing", "wait: 1s", "measure: {since: cut}", `21:14: scenario[1]: measure: is empty`},
		{"comparison of what is not measured", "wait: 1s", "measure: {since: cut, streams: client/talk, gap_below: other}", `21:60: scenario[1]: measure: gap_below: requires connections`},
		{"measure with the wrong probe", "wait: 1s", "measure: {since: cut, streams: client/web}", `"client/web" is not a probe of kind stream`},
		{"bound of what is not measured", "wait: 1s", "measure: {since: cut, streams: client/talk, gap_p95: 1s}", `gap_p95: requires connections`},
		{"failures of what is not measured", "wait: 1s", "measure: {since: cut, streams: client/talk, no_more_failed_than: other}", `no_more_failed_than: requires connections`},
		{"broken ones of what is not measured", "wait: 1s", "measure: {since: cut, connections: client/web, max_broken: 0}", `max_broken: requires streams`},
		{"too busy", "wait: 1s", "busy: {loops: 17, for: 10s}", `scenario[1]: busy: loops: 17 is out of range: must be between 0 and 16`},
		{"busy for ever", "wait: 1s", "busy: {loops: 1}", `busy: for: is required`},
		{"stalls of nothing", "wait: 1s", "stalls: {for: 10s}", `stalls: processes: is required: at least one HOST/PROCESS`},
		{"stalls that end before they begin", "wait: 1s", "stalls: {processes: [rs1/agent], for: 10s, min: 2s, max: 1s}", `stalls: max: 1s is out of range`},
		{"reason that is not taken out of the output", "wait: 1s", "measure: {since: cut, connections: client/web, reason: {host: rs1, command: [x]}}", `reason: output: is required, with a group`},
		{"reason that is compared", "wait: 1s", "measure: {since: cut, connections: client/web, reason: {host: rs1, command: [x], output: '(x)', same_as: [y]}}", `same_as: is not supported here`},
		{"active without address", "wait: 1s", "measure: {since: cut, streams: client/talk, active: rs1}", `active: requires address and since`},
		{"nothing to be misdirected", "wait: 1s", "measure: {since: cut, streams: client/talk, misdirected: true}", `misdirected: requires either connections, or an address`},
		{"too long", "wait: 1s", "wait: 2h", `wait: 2h is out of range: must be between 0s and 1h0m0s`},
		{"too many streams", "count: 3", "count: 100000", `count: 100000 is out of range: must be between 1 and 10000`},
		{"ready twice", `command: [sleep, "60"]`, `command: [sleep, "60"], ready: {notify: true, tcp: 10.0.0.11:80}`, `requires exactly one of notify, output, tcp`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			broken := strings.Replace(small, tc.old, tc.new, 1)
			if broken == small {
				t.Fatal("the test breaks nothing")
			}
			_, err := load(t, broken)
			var es conf.Errors
			if !errors.As(err, &es) || len(es) != 1 {
				t.Fatalf("want one complaint, got %v", err)
			}
			if !strings.Contains(err.Error(), tc.want) {
				t.Errorf("\n got %v\nwant %s", err, tc.want)
			}
		})
	}
}

func FuzzLoad(f *testing.F) {
	f.Add(small)
	f.Add(strings.Replace(small, "wait: 1s", "repeat: {times: 3, steps: [{wait: 1s}]}", 1))
	f.Add("hosts: [{run: [{}]}]")
	f.Fuzz(func(t *testing.T, content string) {
		if len(content) > 1<<13 {
			return
		}
		_, _ = load(t, content) // must not panic
	})
}

// The labs that CI does not run are valid, too.
func TestLongLabsAreValid(t *testing.T) {
	for _, group := range []string{"faults", "server-faults", "busy", "routers", "soak"} {
		folders, err := filepath.Glob("../examples/testdata/" + group + "/*")
		if err != nil || len(folders) == 0 {
			t.Fatalf("%s: %d folders, %v", group, len(folders), err)
		}
		for _, f := range folders {
			if _, err := Load(f); err != nil {
				t.Errorf("%s: %v", f, err)
			}
		}
	}
}
