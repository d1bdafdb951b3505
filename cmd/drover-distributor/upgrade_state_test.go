package main

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// replaceFile writes a file with these listeners, pools and routes.
func (x *installation) replaceFile(content string) {
	const form = "distributor: {threads: 2, socket: %s, acme_storage: acme.json}\nhttp: {listen: ''}\n%s"
	filetest.Replace(x.t, x.file, fmt.Sprintf(form, x.socket, content))
}

func (x *installation) mustUpgrade() int {
	pid, err := x.upgrade()
	if err != nil {
		x.t.Fatal(err)
	}
	return pid
}

func TestConnectionsOfReplacedProcessesCount(t *testing.T) {
	x := install(t)
	x.replaceFile(fmt.Sprintf(`listeners: [{address: 127.0.0.1, port: %d, protocol: tcp}]
pools: [{name: db, max_connections: 1, queue_timeout: 1m, real_servers: ["%s"]}]
routes: [{pool: db}]`, x.tcp.Port(), x.echo))
	x.start().Ready()
	first := nettest.Dial(t, x.tcp.String())
	echoes(first)
	for i := range 3 {
		x.mustUpgrade()
		if n := x.status().Pools[0].Servers[0].Active; n != 1 {
			t.Errorf("right after upgrade %d, %d connections count, want 1", i+1, n)
		}
	}
	second := nettest.Dial(t, x.tcp.String())
	polltest.Until(t, "the second connection waits", func() bool { return x.status().Pools[0].Waiting == 1 })
	_ = first.Close()
	if !echoes(second) {
		t.Error("the second connection does not get the free place")
	}
}

func TestEjectionSurvivesAnUpgrade(t *testing.T) {
	x := install(t)
	x.replaceFile(fmt.Sprintf(`listeners: [{address: 127.0.0.1, port: %d, protocol: tcp}]
pools: [{name: db, max_fails: 1, fail_timeout: 5m, real_servers: ["127.0.0.1:1", {address: "%s", backup: true}]}]
routes: [{pool: db}]`, x.tcp.Port(), x.echo))
	x.start().Ready()
	echoes(nettest.Dial(t, x.tcp.String()))
	x.mustUpgrade()
	if got := x.status().Pools[0].Servers[0].State; got != "failed" {
		t.Errorf("the server is %s, want failed", got)
	}
}

func TestReloadWaitsForTheResultOfAnUpgrade(t *testing.T) {
	x := install(t)
	p := x.start().Ready()
	x.link("/bin/false")
	p.Signal(syscall.SIGUSR2)
	p.Signal(syscall.SIGHUP)
	polltest.Until(t, "the file is reloaded although the upgrade has failed", func() bool {
		return strings.Contains(p.Log(), "upgrade failed") && strings.Contains(p.Log(), "file read")
	})
}

func TestRateLimitsSurviveAnUpgrade(t *testing.T) {
	x := install(t)
	x.replaceFile(fmt.Sprintf(`listeners: [{address: 127.0.0.1, port: %d}]
routes: [{path: /key, rate_limit: {rate: 1/h, burst: 1, by: header, name: X-Key}, answer: 204},
  {rate_limit: {rate: 1/h, burst: 1}, answer: 204}]`, x.web.Port()))
	x.start().Ready()
	statuses := func(key string) (all []int) {
		for _, path := range []string{"/", "/key"} {
			r, _ := http.NewRequest("GET", "http://"+x.web.String()+path, nil)
			r.Header.Set("X-Key", key)
			res, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			all = append(all, res.StatusCode)
		}
		return all
	}
	before := statuses("a")
	x.mustUpgrade()
	if got := fmt.Sprint(before, statuses("a"), statuses("b")); got != "[204 204] [429 429] [429 204]" {
		t.Errorf("got %s", got)
	}
}

func TestReplacedProcessFollowsALaterCloseWhenDown(t *testing.T) {
	x, probe := install(t), nettest.Free(t)
	const file = `listeners: [{address: 127.0.0.1, port: %d, protocol: tcp}]
pools: [{name: db, real_servers: ["%s"]%s}]
routes: [{pool: db}]`
	x.replaceFile(fmt.Sprintf(file, x.tcp.Port(), x.echo, ""))
	x.start().Ready()
	session := nettest.Dial(t, x.tcp.String())
	echoes(session)
	x.mustUpgrade()
	pid := x.mustUpgrade()
	if !echoes(session) {
		t.Fatal("the upgrades have closed the session")
	}
	checks := fmt.Sprintf(", close_when_down: true, checks: [{type: tcp, port: %d, fall: 1}]", probe.Port())
	x.replaceFile(fmt.Sprintf(file, x.tcp.Port(), x.echo, checks))
	_ = syscall.Kill(pid, syscall.SIGHUP)
	polltest.Until(t, "the first process has ended with its session", func() bool {
		s := x.status()
		return s.PID == pid && len(s.Replaced) == 0
	})
	if echoes(session) {
		t.Error("the session is still open")
	}
}

// A connection that waits in a replaced process gets the next free place, although newer ones wait in the current process.
func TestWaitingConnectionOfAReplacedProcess(t *testing.T) {
	x := install(t)
	x.replaceFile(fmt.Sprintf(`listeners: [{address: 127.0.0.1, port: %d, protocol: tcp}]
pools: [{name: db, max_connections: 1, queue_timeout: 1m, real_servers: ["%s"]}]
routes: [{pool: db}]`, x.tcp.Port(), x.echo))
	x.start().Ready()
	queue := []net.Conn{nettest.Dial(t, x.tcp.String())}
	echoes(queue[0])
	for range 2 {
		queue = append(queue, nettest.Dial(t, x.tcp.String()))
		polltest.Until(t, "the connection waits", func() bool { return x.status().Pools[0].Waiting == 1 })
		x.mustUpgrade()
	}
	for i, c := range queue {
		if !echoes(c) {
			t.Fatalf("connection %d does not get its turn", i)
		}
		if n := x.status().Pools[0].Servers[0].Active; n > 1 {
			t.Errorf("the server has %d connections", n)
		}
		_ = c.Close()
	}
}

func TestTunnelsOfReplacedProcessesCountForTheirClient(t *testing.T) {
	x := install(t)
	x.replaceFile(fmt.Sprintf(`listeners: [{address: 127.0.0.1, port: %d, protocol: tcp, max_connections_per_client: 2}]
pools: [{name: db, real_servers: ["%s"]}]
routes: [{pool: db}]`, x.tcp.Port(), x.echo))
	x.start().Ready()
	var open net.Conn
	for i := range 2 {
		open = nettest.Dial(t, x.tcp.String())
		if !echoes(open) {
			t.Fatalf("connection %d is refused", i+1)
		}
		x.mustUpgrade()
	}
	if echoes(nettest.Dial(t, x.tcp.String())) {
		t.Error("a third connection is served")
	}
	_ = open.Close()
	polltest.Until(t, "another connection is served", func() bool { return echoes(nettest.Dial(t, x.tcp.String())) })
}
