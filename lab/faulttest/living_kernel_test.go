//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/ipvs"
)

// maxStay limits the visits of the random test, so that drains end soon.
const maxStay = 8 * time.Second

// target is a service for the crowd.
type target struct {
	name, vip string
	port      uint16
	udp       bool
	keys      string // in the specification
	drained   string // a server without an agent; "" for the pool
}

// agentless has the hosts of the servers without an agent. The first has the VIPs, and the second replies through the holder.
var agentless = []string{"static", "nat"}

var targets = []target{
	{"crowd-pool", vip, crowdPort, false, "persistence: 15s, pool: web", ""},
	{"crowd-static", vip, 82, false, "persistence: 15s, real_servers: [10.0.0.12, 10.0.0.112]", "10.0.0.12"},
	{"crowd-ipv6", vip6, 83, false, `real_servers: ["fd00::12", "fd00::112"]`, "fd00::12"},
	{"crowd-udp", vip, 84, true, "protocol: udp, real_servers: [10.0.0.12, 10.0.0.112]", "10.0.0.12"},
	{"crowd-nat", vip, 85, false, "forwarding: masquerade, real_servers: [10.0.0.13, 10.0.0.113]", "10.0.0.13"},
}

func (t target) spec() string {
	return fmt.Sprintf("  - {name: %s, address: %q, port: %d, scheduler: rr, drain: {settle: 1s}, %s}\n", t.name, t.vip, t.port, t.keys)
}

func (t target) dial(c *cluster, from netip.Addr) (conn net.Conn, err error) {
	to := netip.AddrPortFrom(netip.MustParseAddr(t.vip), t.port)
	if !t.udp {
		return connect(c.client(), from, 0, to)
	}
	err = c.client().Do(func() (err error) {
		conn, err = net.DialUDP("udp4", &net.UDPAddr{IP: from.AsSlice()}, net.UDPAddrFromAddrPort(to))
		return err
	})
	return conn, err
}

// setIPv4 writes settings of the current host.
func setIPv4(value string, keys ...string) (err error) {
	for _, key := range keys {
		err = errors.Join(err, os.WriteFile("/proc/sys/net/ipv4/"+key, []byte(value), 0))
	}
	return err
}

// startAgentless configures and starts the servers without an agent.
func (c *cluster) startAgentless() {
	static, nat := &host{c: c, machine: c.world.Machine(agentless[0])}, &host{c: c, machine: c.world.Machine(agentless[1])}
	c.agentless = []*host{static, nat}
	c.must(static.machine.Do(func() error {
		return errors.Join(setIPv4("1", "conf/all/arp_ignore"), setIPv4("2", "conf/all/arp_announce"), c.routeToCrowd())
	}))
	for address, link := range map[string]string{vip: "lo", vip6: "lo", "10.0.0.112": "eth0", "fd00::112": "eth0"} {
		c.must(addAddress(static.machine, link, netip.MustParseAddr(address)))
	}
	c.must(addAddress(nat.machine, "eth0", netip.MustParseAddr("10.0.0.113")))
	c.must(nat.machine.Do(func() error {
		return errors.Join(setIPv4("0", "conf/all/accept_redirects", "conf/eth0/accept_redirects"),
			netlink.RouteReplace(&netlink.Route{Dst: crowdNetwork, Gw: net.ParseIP(vip)}))
	}))
	static.serveEcho("tcp4", 82)
	static.serveEcho("tcp6", 83)
	nat.serveEcho("tcp4", 85)
	var udp net.PacketConn
	c.must(static.machine.Do(func() (err error) {
		udp, err = net.ListenPacket("udp4", vip+":84")
		return err
	}))
	c.t.Cleanup(func() { _ = udp.Close() })
	go func() {
		b := []byte{0}
		for _, from, err := udp.ReadFrom(b); err == nil; _, from, err = udp.ReadFrom(b) {
			_, _ = udp.WriteTo(b, from)
		}
	}()
}

// checkLivingHandover hands the VIPs over under the crowd. No connection may break, and all drains must then end. It must precede the
// faults: after a crash, only an agent can report the ends that the directors have missed.
func (c *cluster) checkLivingHandover(w *crowd, rng *rand.Rand) {
	c.await("service for the crowd", w.checkServed)
	c.checkRest()
	active, standby := c.roles(rng)
	c.await("a handover", func(context.Context) error {
		c.operate(standby, "promote", standby.name)
		c.commands.Wait()
		return c.checkMovedFrom(active)
	})
	c.checkLivingDrains(targets)
	if d := w.damageSince(0); d.broken > 0 {
		c.fail("a handover and drains have broken %d connections of %d clients", d.broken, d.clients)
	}
}

// checkLivingDrains drains one server of each target while clients keep arriving, and returns it to service.
func (c *cluster) checkLivingDrains(list []target) {
	for _, verb := range [][]string{{"drain"}, {"drain", "--wait", "10s"}, {"undrain"}} {
		for _, t := range list {
			if t.drained == "" {
				t.drained = c.servers()[0].name
			}
			err := c.poll(*patience, func(context.Context) error {
				if status, text := c.change(c.directors()[0], slices.Concat([]string{"server"}, verb, []string{t.name, t.drained})...); status != 0 {
					return errors.New(text)
				}
				return nil
			})
			if err != nil {
				c.fail("timed out waiting for the %s in %s: %v\nactive entries: %s", verb[0], t.name, err, c.describeActive(c.ctx, t))
			}
		}
	}
}

// describeActive lists the entries of a target that can delay a drain, for each director. It only serves to explain a failure.
func (c *cluster) describeActive(ctx context.Context, t target) string {
	if c.fillers != nil {
		return "too many to list"
	}
	var out []string
	for _, h := range c.directors() {
		err := h.eachEntry(ctx, func(x ipvs.Connection) {
			if x.Virtual.Port() == t.port && (x.State == "ESTABLISHED" || x.State == "SYN_RECV") {
				out = append(out, fmt.Sprintf("%s: %s to %s is %s for %s", h, x.Client, x.Destination.Addr(), x.State, x.Expires))
			}
		})
		if err != nil {
			out = append(out, fmt.Sprintf("%s: %v", h, err))
		}
	}
	return strings.Join(out, "; ")
}

// checkRest waits for ten seconds in which all standbys are complete, and no director lists its table for more than a fifth of the time.
func (c *cluster) checkRest() {
	const samples, interval = 40, 250 * time.Millisecond
	c.await("complete standbys and resting listings", func(ctx context.Context) (err error) {
		listing := map[*host]int{}
		for i := 0; i < samples && err == nil; i++ {
			time.Sleep(interval)
			if i%8 == 0 {
				err = c.checkCaughtUp(ctx)
			}
			for _, h := range c.directors() {
				if h.listsTable() {
					listing[h]++
				}
				if listing[h] > samples/5 {
					return fmt.Errorf("%s was listing its table in %d of %d samples", h, listing[h], i+1)
				}
			}
		}
		return err
	})
}

func (h *host) listsTable() bool {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", h.daemon.Process.Pid)) // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		name, _ := os.Readlink(file) // it may have been closed
		return strings.Contains(name, "ip_vs_conn")
	})
}
