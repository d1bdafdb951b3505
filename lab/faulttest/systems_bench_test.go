//go:build kernel && bench

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// balancer is a system that the benchmark compares.
type balancer interface {
	boot(director *host)
	// promote moves the VIP to a standby that has just booted.
	promote(active, standby *host)
	// setDrained starts or ends the drain of a server in all services.
	setDrained(active, server *host, drained bool)
	// awaitDrained waits for the end of the drain in the echo service.
	awaitDrained(active, server *host)
}

// setSysctls writes settings below net.ipv4.
func (h *host) setSysctls(values map[string]string) {
	for key, value := range values {
		h.c.must(h.machine.Do(func() error { return os.WriteFile("/proc/sys/net/ipv4/"+key, []byte(value), 0) }))
	}
}

func (h *host) bootWithoutAgent() {
	h.powerOn()
	h.setSysctls(map[string]string{"conf/all/arp_ignore": "1", "conf/all/arp_announce": "2"})
	h.c.must(addAddress(h.machine, "lo", netip.MustParseAddr(vip)))
}

// listenFor opens the port of a filler, without which an agent reports its service as down.
func (h *host) listenFor(f filler) {
	h.c.must(h.machine.Do(func() error {
		l, err := net.Listen("tcp4", fmt.Sprint(":", f.port))
		if err == nil {
			h.listeners = append(h.listeners, l)
		}
		return err
	}))
}

type drover struct{}

// droverSpec returns the specification of the echo service, on the servers of the fillers.
func droverSpec(fillers []filler) string {
	servers := "pool: web"
	if fillers[0].pool == "" {
		servers = fmt.Sprintf("real_servers: [%s, %s]", fillers[0].server, fillers[1].server)
	}
	return fmt.Sprintf(`vips: [{address: %s, group: green}]
services:
  - {name: echo, address: %[1]s, port: %d, scheduler: rr, checks: tcp, drain: {settle: 1s}, %s}
`, vip, services[0].port, servers)
}

// insist repeats a command until it succeeds.
func (h *host) insist(args ...string) {
	h.c.await("drover "+args[0], func(context.Context) error {
		status, text := h.drover("", args...)
		h.c.t.Logf("%7.2f %s", h.c.log.now().Seconds(), text)
		if status != 0 {
			return errors.New(text)
		}
		return nil
	})
}

func (drover) boot(h *host) {
	h.boot()
	h.awaitReady()
}

func (drover) promote(_, standby *host) {
	if !reliesOnAgents() {
		standby.insist("promote", "--wait", patience.String(), standby.name)
	} else {
		standby.insist("promote", standby.name)
	}
}

func (drover) setDrained(active, server *host, drained bool) {
	if drained {
		active.insist("server", "drain", "--allow-outage", server.address.String())
	} else {
		active.insist("server", "undrain", server.address.String())
	}
}

func (drover) awaitDrained(active, server *host) {
	active.insist("server", "drain", "--wait", patience.String(), "echo", server.address.String())
}

// keepalived runs with the kernel's sync daemon. It is tuned to synchronise each connection at once, and busy ones every 10 s.
type keepalived struct{ fillers []filler }

func (k keepalived) configure(h *host, drained netip.Addr) {
	text := fmt.Sprintf(`global_defs {
  vrrp_version 3
  lvs_sync_daemon eth0 VI id 51
}
vrrp_instance VI {
  state BACKUP
  nopreempt
  interface eth0
  virtual_router_id 51
  advert_int %g
  virtual_ipaddress {
    %s/32
  }
}
`, advertInterval.Seconds(), vip)
	service := func(port uint16, check string, servers ...filler) {
		text += fmt.Sprintf("virtual_server %s %d {\n delay_loop 2\n lb_algo rr\n lb_kind DR\n protocol TCP\n", vip, port)
		for _, f := range servers {
			weight := 1
			if f.server == drained {
				weight = 0
			}
			text += fmt.Sprintf(" real_server %s %d {\n  weight %d\n%s }\n", f.server, port, weight, check)
		}
		text += "}\n"
	}
	service(services[0].port, "  TCP_CHECK {\n   connect_timeout 3\n  }\n", k.fillers...)
	for _, f := range k.fillers {
		service(f.port, "", f)
	}
	h.c.must(os.WriteFile(h.path("etc/keepalived.conf"), []byte(text), 0o644))
}

func (k keepalived) boot(h *host) {
	k.configure(h, netip.Addr{})
	h.powerOn()
	h.startKeepalived("keepalived")
}

func (h *host) startKeepalived(program string) {
	if !h.c.native {
		h.setSysctls(map[string]string{"vs/sync_refresh_period": "10", "vs/sync_retries": "3"})
		h.setSysctls(map[string]string{"vs/sync_threshold": "0 0"})
	}
	// By default, a stop removes the services before the VIP, which resets busy connections.
	h.run(exec.Command(program, "--dont-release-ipvs", "--dont-fork", "--log-console", "--no-syslog",
		"--use-file", h.path("etc/keepalived.conf")))
}

// promote waits until the busy connections have been synchronised, as a careful operator would.
func (keepalived) promote(active, _ *host) {
	time.Sleep(10*time.Second + syncDelay)
	active.stop()
}

func (k keepalived) setDrained(active, server *host, drained bool) {
	var address netip.Addr
	if drained {
		address = server.address
	}
	k.configure(active, address)
	active.signal(syscall.SIGHUP)
}

func (keepalived) awaitDrained(active, server *host) {
	active.c.await("the end of the drain", func(ctx context.Context) error {
		t, err := active.table(ctx)
		used := func(d ipvs.DestinationEntry) bool {
			return d.Addr == server.address && (d.Weight > 0 || d.Counts.Active > 0)
		}
		if slices.ContainsFunc(t[services[0].port], used) {
			return fmt.Errorf("%s has a weight or active connections", server)
		}
		return err
	})
}
