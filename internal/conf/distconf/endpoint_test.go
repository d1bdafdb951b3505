package distconf

import (
	"reflect"
	"strings"
	"testing"
)

const socketConfig = "listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: a}]\npools:\n"

func TestUnixSockets(t *testing.T) {
	want := []Server{
		{Name: "unix:/run/a.sock", Socket: "/run/a.sock", Weight: 1},
		{Name: "b", Socket: "/run/b c.sock", Weight: 2, Backup: true},
	}
	for _, list := range []string{
		"[unix:/run/a.sock, {address: /run/b c.sock, name: b, weight: 2, backup: true}]",
		"[/run/a.sock, {address: unix:/run/b c.sock, name: b, weight: 2, backup: true}]",
		"[{address: unix:/run/a.sock}, {name: b, weight: 2, backup: true, address: unix:/run/b c.sock}]",
		"\n    - unix:/run/a.sock\n    - {name: b, address: 'unix:/run/b c.sock', weight: 2, backup: true}",
	} {
		p := parse(t, socketConfig+"  - name: a\n    port: 8080\n    checks: [http, tcp]\n    real_servers: "+list+"\n").Pools[0]
		if !reflect.DeepEqual(p.Servers, want) {
			t.Errorf("%s: got %+v", list, p.Servers)
		}
		for i := range p.Servers {
			if e, err := ParseEndpoint(p.Servers[i].Endpoint().String()); e != p.Servers[i].Endpoint() || err != nil {
				t.Errorf("got %+v, %v", e, err)
			}
		}
	}
}

func TestErrorsOfUnixSockets(t *testing.T) {
	for pool, want := range map[string]string{
		"real_servers: [unix:app.sock]":                                    `"app.sock" is not the absolute path of a Unix socket, such as unix:/run/app.sock`,
		"real_servers: [/" + strings.Repeat("a", 107) + "]":                "108 bytes are too long for the path of a Unix socket: must be at most 107",
		"real_servers: [{address: /run/a, port: 80}]":                      "port: is for addresses and host names: a Unix socket has none",
		"real_servers: [{address: /run/a, resolve: one}]":                  "resolve: is for host names, not /run/a",
		"real_servers: [/run/a, unix:/run/a]":                              "unix:/run/a is already a real server of this pool",
		"real_servers: [/run/a], checks: [{type: udp, send: x}]":           "type: udp is not possible for unix:/run/a: it uses UDP",
		"real_servers: [/run/a], checks: [{type: http, port: 81}]":         "port: is not possible for unix:/run/a: a Unix socket has none",
		"real_servers: [/run/a], checks: [{type: tcp, bind: 127.0.0.1}]":   "bind: is not possible for unix:/run/a: connections to a Unix socket have no source address",
		"port: 1, real_servers: [10.0.0.1, /run/a], checks: [{type: dns}]": "type: dns is not possible for unix:/run/a: it uses UDP",
	} {
		if _, err := Parse("f", []byte(socketConfig+"  - {name: a, "+pool+"}")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", pool, err, want)
		}
	}
}

// The specification of a cluster can have Unix sockets: each distributor connects to those of its own host.
func TestReplicatedUnixSockets(t *testing.T) {
	f, err := ParseShared("f", []byte(socketConfig+"  - {name: a, real_servers: [unix:/run/a.sock], sticky: true}"))
	if err != nil {
		t.Fatal(err)
	}
	if len(f.Warnings) != 1 || !strings.Contains(f.Warnings[0].Error(), "unix:/run/a.sock is a different server on each distributor") {
		t.Errorf("got %v", f.Warnings)
	}
}
