package distconf

import (
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
)

const example = `
listeners:
  - {address: 127.0.0.1, port: 8080}
  - {address: 127.0.0.1, port: 8443, protocol: https, certificates: [{cert: site.pem, key: site.key}]}
  - {address: 127.0.0.1, port: 9443, protocol: tls}
  - {address: 127.0.0.1, port: 5000, protocol: tcp}
pools:
  - {name: app, port: 9001, real_servers: [127.0.0.1, {address: 127.0.0.1, port: 9002, weight: 2}]}
  - {name: static, port: 9003, real_servers: [127.0.0.1]}
  - {name: api, port: 9004, real_servers: [127.0.0.1]}
  - {name: db, port: 9005, real_servers: ["::1"]}
routes:
  - {path: /static, pool: static}
  - {host: api.example.com, pool: api}
  - {listener: 9443, server_name: db.example.com, pool: db}
  - {pool: app}
session_tickets: {key_file: tickets.key}
`

func parse(t *testing.T, text string) *File {
	t.Helper()
	f, err := Parse("/etc/drover/distributor.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestExample(t *testing.T) {
	f := parse(t, example)
	at := netip.MustParseAddrPort
	listeners := []Listener{
		{Name: "8080", Address: at("127.0.0.1:8080"), Protocol: HTTP},
		{Name: "8443", Address: at("127.0.0.1:8443"), Protocol: HTTPS, Certificates: []Certificate{{"/etc/drover/site.pem", "/etc/drover/site.key"}}},
		{Name: "9443", Address: at("127.0.0.1:9443"), Protocol: TLS},
		{Name: "5000", Address: at("127.0.0.1:5000"), Protocol: TCP},
	}
	if !reflect.DeepEqual(f.Listeners, listeners) {
		t.Errorf("listeners: got %+v\nwant %+v", f.Listeners, listeners)
	}
	app := Pool{
		Name: "app", Balance: LeastConn, Timeout: time.Minute, ConnectTimeout: 5 * time.Second, Queue: 1024, QueueTimeout: 5 * time.Second,
		MaxFails: 3, FailTimeout: 10 * time.Second, AdaptiveEjection: true, ForwardedFor: true,
		Servers: []Server{{Name: "127.0.0.1:9001", Address: at("127.0.0.1:9001"), Weight: 1}, {Name: "127.0.0.1:9002", Address: at("127.0.0.1:9002"), Weight: 2}},
	}
	if !reflect.DeepEqual(f.Pools[0], app) {
		t.Errorf("pools[0]: got %+v\nwant %+v", f.Pools[0], app)
	}
	if got := f.Routes[2]; got.Pool != 3 || !reflect.DeepEqual(got.Listeners, []int{2}) || got.ServerNames[0].Name != "db.example.com" {
		t.Errorf("routes[2]: got %+v", got)
	}
	if f.TicketKeyFile != "/etc/drover/tickets.key" || f.Timeouts != DefaultTimeouts || f.Warnings != nil {
		t.Errorf("got %q, %+v, %v", f.TicketKeyFile, f.Timeouts, f.Warnings)
	}
}

func TestErrors(t *testing.T) {
	const pools = "pools: [{name: app, port: 80, real_servers: [10.0.0.1]}]\n"
	const listeners = "listeners: [{address: 127.0.0.1, port: 8080}]\n"
	for _, tc := range []struct{ name, in, want string }{
		{"empty", "", "f.yaml:1:1: listeners: is required: list at least one, such as {address: 127.0.0.1, port: 8080}\n" +
			"f.yaml:1:1: routes: is required: list at least one, such as {pool: NAME} for all requests"},
		{"key", "listener: []", `f.yaml:1:1: unknown field "listener": did you mean listeners?`},
		{"port", "listeners: [{address: 127.0.0.1, port: 70000}]\nroutes: [{answer: 404}]", `f.yaml:1:40: listeners[0] ("70000"): port: 70000 is out of range: must be between 1 and 65535`},
		{"pool", listeners + pools + "routes: [{pool: ap}]", `f.yaml:3:17: routes[0]: pool: "ap" is not one of the pools`},
		{"port in an address", "listeners:\n- address: 0.0.0.0:8080\npools: [{name: a, real_servers: [10.0.0.300:80, {address: '[fd00::1]:80', port: 81}]}]\nroutes: [{pool: a}]",
			`f.yaml:2:12: listeners[0]: address: "0.0.0.0:8080" has a port: write the address 0.0.0.0 and port: 8080
f.yaml:3:34: pools[0] ("a"): real_servers[0] ("10.0.0.300:80"): address: "10.0.0.300" is neither an IPv4 or IPv6 address nor a host name
f.yaml:3:81: pools[0] ("a"): real_servers[1] ("[fd00::1]:80"): port: is already part of the address [fd00::1]:80`},
		{"no port", listeners + "pools: [{name: a, real_servers: [10.0.0.1]}]\nroutes: [{pool: a}]", `f.yaml:2:34: pools[0] ("a"): real_servers[0] ("10.0.0.1"): port: is required, here or as the default of the pool`},
		{"ticket keys without a cluster", listeners + "routes: [{answer: 404}]\nsession_tickets: {pool: edge}", `f.yaml:3:25: session_tickets: pool: requires cluster, which provides the keys`},
		{"ticket keys from two sources", listeners + "routes: [{answer: 404}]\nsession_tickets: {pool: edge, key_file: k}", `f.yaml:3:25: session_tickets: pool: cannot be combined with key_file`},
		{"ticket keys without a source", listeners + "routes: [{answer: 404}]\nsession_tickets: {}", `f.yaml:3:18: session_tickets: key_file: is required`},
		{"action", listeners + pools + "routes: [{path: /a}]", `f.yaml:3:10: routes[0]: must have exactly one of pool, redirect and answer`},
		{"check", listeners + "pools: [{name: app, port: 80, checks: [tcp, icmp, {type: http, mark: 1, path: vip}], real_servers: [10.0.0.1]}]\nroutes: [{pool: app}]",
			`f.yaml:2:45: pools[0] ("app"): checks[1] ("icmp"): type: is only available for services of directors: distributors may not open raw sockets` + "\n" +
				`f.yaml:2:70: pools[0] ("app"): checks[2] ("http"): mark: is only available for services of directors: distributors may not mark packets` + "\n" +
				`f.yaml:2:79: pools[0] ("app"): checks[2] ("http"): path: vip is only available for services of directors: the real servers of a pool are checked at their own addresses`},
		{"path", listeners + pools + "routes: [{path: /a/../b, pool: app}]", `f.yaml:3:17: routes[0]: path: "/a/../b" has an empty segment or a dot segment: use the resulting path`},
		{"certificates", "listeners: [{address: 127.0.0.1, port: 443, protocol: https}]\nroutes: [{answer: 404}]", `f.yaml:1:13: listeners[0] ("443"): certificates: is required with protocol https, such as [{cert: site.pem, key: site.key}], or acme: EMAIL to obtain them from Let's Encrypt`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, err := Parse("f.yaml", []byte(tc.in))
			if err == nil || strings.TrimSpace(err.Error()) != tc.want {
				t.Errorf("got  %v\nwant %s", err, tc.want)
			}
		})
	}
}

func TestWarnings(t *testing.T) {
	const head = "listeners: [{address: 127.0.0.1, port: 80}, {address: 127.0.0.1, port: 443, protocol: tls}]\npools: [{name: a, port: 80, real_servers: [10.0.0.1]}]\nroutes:\n"
	for _, tc := range []struct{ routes, want string }{
		{"  - {path: /a, pool: a}\n  - {path: /ab, pool: a}\n  - {pool: a}\n", ""},
		{"  - {path: /a, pool: a}\n  - {path: [/a/b, {exact: /a}], pool: a}\n  - {pool: a}\n", "5:5: routes[1]: can never match: routes[0] in line 4 matches the same requests first"},
		{"  - {pool: a}\n  - {listener: 443, server_name: x, pool: a}\n", "5:5: routes[1]: can never match: routes[0] in line 4 matches the same requests first"},
		{"  - {answer: 404}\n  - {pool: a}\n", ""}, // TCP connections remain
		{"  - {answer: 404}\n  - {host: x, pool: a}\n  - {pool: a}", "5:5: routes[1]: can never match: routes[0] in line 4 matches the same requests first"},
		{"  - {host: '*.x.org', pool: a}\n  - {host: [a.x.org, '*.b.x.org'], method: GET, pool: a}\n  - {host: x.org, pool: a}\n  - {pool: a}\n",
			"5:5: routes[1]: can never match: routes[0] in line 4 matches the same requests first"},
		{"  - {header: A, pool: a}\n  - {header: [{name: A, exact: b}, C], pool: a}\n  - {header: {name: A, present: false}, pool: a}\n  - {pool: a}\n",
			"5:5: routes[1]: can never match: routes[0] in line 4 matches the same requests first"},
		{"  - {percent: 10, pool: a}\n  - {percent: 5, pool: a}\n  - {pool: a}\n", "5:5: routes[1]: can never match: routes[0] in line 4 matches the same requests first"},
		{"  - {client: 10.0.0.0/8, pool: a}\n  - {client: [10.1.0.0/16, 10.2.3.4], pool: a}\n  - {client: 0.0.0.0/0, pool: a}\n", "5:5: routes[1]: can never match: routes[0] in line 4 matches the same requests first"},
		{"  - {listener: 443, host: x, pool: a}\n  - {pool: a}\n", "4:5: routes[0]: can never match: it matches only HTTP requests, and none of its listeners has protocol http or https"},
		{"  - {listener: 80, alpn: h2, pool: a}\n  - {pool: a}\n", "4:5: routes[0]: can never match: server_name and alpn require protocol https or tls, and none of its listeners has one of them"},
		{"  - {answer: 404}\n", "1:45: listeners[1] (\"443\"): no route can match its requests or connections\nf.yaml:2:9: pools[0] (\"a\"): no route uses it"},
	} {
		f, err := Parse("f.yaml", []byte(head+tc.routes))
		if err != nil {
			t.Errorf("%s: %v", tc.routes, err)
			continue
		}
		if got := strings.TrimPrefix(f.Warnings.Error(), "f.yaml:"); got != tc.want {
			t.Errorf("%sgot  %s\nwant %s", tc.routes, got, tc.want)
		}
	}
}

func TestHeaderRules(t *testing.T) {
	for rules, want := range map[string]string{
		`{set: {Connection: close}}`:     "Connection is controlled by the distributor",
		`{set: {"a b": c}}`:              `"a b" is not the name of a header field`,
		`{set: {X-A: "{clients}"}}`:      "unknown placeholder {clients}: must be {client}, {host}, ",
		`{remove: Host}`:                 "Host can only be changed with set, and only in requests",
		`{set: [X-A]}`:                   "expected a mapping of names to values",
		`{set: {X-A: "a\u0007"}}`:        "without control characters",
		`{set: {X-A: '{"a":"{host}"}'}}`: "",
	} {
		_, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes:\n- {answer: 200, request_headers: "+rules+"}\npools: []"))
		if got := fmt.Sprint(err); err == nil && want != "" || err != nil && (want == "" || !strings.Contains(got, want) || !strings.HasPrefix(got, "f:3:")) {
			t.Errorf("%s\ngot  %v\nwant %s", rules, err, want)
		}
	}
	f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{header: {name: X-Forwarded-Proto, exact: http}, answer: 200}]\npools: []"))
	if err != nil || len(f.Warnings) != 1 || !strings.Contains(f.Warnings.Error(), "forwarded_from") {
		t.Errorf("got %v and %v, want a warning", err, f.Warnings)
	}
}

func TestServersByName(t *testing.T) {
	f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: a}]\n"+
		"pools: [{name: a, port: 80, real_servers: [App.example:8080, {address: db.example, resolve: one, weight: 3}, none.example, '[fd00::1]:81', 10.0.0.1:82]}]"))
	if err != nil {
		t.Fatal(err)
	}
	if got := f.ServerNames(); !reflect.DeepEqual(got, []string{"app.example", "db.example", "none.example"}) {
		t.Errorf("got %v", got)
	}
	known := map[string][]netip.Addr{"app.example": {netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")}, "db.example": {netip.MustParseAddr("10.0.0.4"), netip.MustParseAddr("10.0.0.5")}}
	p := f.WithServerAddresses(func(_ *Pool, n *NamedServer) ([]netip.Addr, string) { return known[n.Host], "no such host" }).Pools[0]
	var got []string
	for _, s := range p.Servers {
		got = append(got, fmt.Sprint(s.Name, " ", s.Address, " ", s.Weight))
	}
	want := []string{"[fd00::1]:81 [fd00::1]:81 1", "10.0.0.1:82 10.0.0.1:82 1", "app.example:8080/10.0.0.2 10.0.0.2:8080 1", "app.example:8080/10.0.0.3 10.0.0.3:8080 1", "db.example:80 10.0.0.4:80 3"}
	if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(p.Unresolved, map[string]string{"none.example:80": "no such host"}) || len(f.Pools[0].Servers) != 2 {
		t.Errorf("got  %q and %v\nwant %q", got, p.Unresolved, want)
	}
}

// The YAML library parses the last host:port in a bracketed list as a mapping.
func TestHostAndPortInBrackets(t *testing.T) {
	for _, list := range []string{"[app:81]", "[app:81, db:82]", "[ app:81 ]", "\n  - app:81\n", "['app:81']", "[{address: app:81}]"} {
		f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: a}]\npools:\n- name: a\n  real_servers: "+list))
		if err != nil || f.Pools[0].Names[0].Name != "app:81" {
			t.Errorf("%s: got %v", list, err)
		}
	}
}
