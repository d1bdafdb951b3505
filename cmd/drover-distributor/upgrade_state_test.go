package main

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/drover-lb/drover/internal/filetest"
	"github.com/drover-lb/drover/internal/nettest"
	"github.com/drover-lb/drover/internal/polltest"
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
