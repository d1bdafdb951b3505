//go:build kernel && bench

package faulttest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

var (
	system         = flag.String("system", "agents", "what to measure: agents, no-agents or keepalived")
	events         = flag.String("events", "drain,power,reboot", "the events to measure, separated by commas")
	lease          = flag.String("lease", "default", "the lease of the directors, at most 10s")
	advertInterval = flag.Duration("advert", 100*time.Millisecond, "advert_int of keepalived")
	aftermath      = flag.Duration("aftermath", 10*time.Second, "how long the measurement continues after the recovery")
)

const (
	idleConnections, busyConnections = 160, 40
	maxResidentMiB                   = 100
	// giveUp is the time without progress after which connections count as broken, and entries as missing.
	giveUp = 30 * time.Second
)

// benchmark measures events on two directors and two real servers. The events share one table, because filling takes longest.
type benchmark struct {
	*cluster
	balancer
	pair, backends []*host
	began          time.Duration // the current event
}

// TestLargeTable prints a row of the table of bench.sh for each event.
//
//test:bench-connections
func TestLargeTable(t *testing.T) {
	b := newBenchmark(t)
	for _, name := range splitNames(*events) {
		switch name {
		case "drain":
			b.measure(name, 0, b.drainServer)
		case "power":
			b.measure(name, 1, b.failPower)
		case "reboot":
			_, standby := b.currentRoles()
			b.cutPower(standby)
			time.Sleep(max(syncDelay, time.Until(standby.offSince.Add(b.longestLease)))) // no sync message may still be queued
			b.measure(name, 1, b.bootAndPromote)
		case "lookup":
			b.findClients()
		case "ban":
			b.banClients()
		default:
			t.Fatalf("unknown event %q; the events are drain, power and reboot, in this order, or lookup and ban", name)
		}
	}
}

func newBenchmark(t *testing.T) *benchmark {
	c := newNetwork(t, shape{layout: layout{directors: 2, servers: 2, votingAgents: 1}, mode: leaseMode, lease: *lease,
		groups: []string{"green"}, longestLease: 10 * time.Second})
	servers := slices.DeleteFunc(slices.Clone(c.spares), func(h *host) bool { return h.director })
	b := &benchmark{cluster: c, balancer: drover{}, pair: slices.Clone(c.spares[:2]), backends: servers[:2]}
	agents := *system == "agents"
	if !agents {
		c.layout.servers, b.backends = 1, servers[1:3] // the only agent is a witness
	}
	for i, h := range b.backends {
		c.fillers = append(c.fillers, filler{port: firstFillerPort + uint16(i), count: *tableSize / 2, server: h.address})
		if agents {
			c.fillers[i].pool = h.name
		} else {
			h.bootWithoutAgent()
		}
	}
	switch *system {
	case "agents", "no-agents":
		b.startDrover()
	case "keepalived":
		c.mode, b.balancer = priorityMode, keepalived{c.fillers}
		c.setMembers(nil)
		c.watchARP(vip, 40*time.Millisecond)
		b.boot(b.pair[0])
		b.boot(b.pair[1])
	default:
		t.Fatalf("-system must be agents, no-agents or keepalived, not %q", *system)
	}
	b.awaitServers(b.fillers)
	c.fillTables(b.pair)
	if !reliesOnAgents() {
		c.await("a complete standby", c.checkCaughtUp)
	}
	t.Logf("%7.2f filled; meanwhile, the VIP has moved %d times", c.log.now().Seconds(), c.watches[vip].state().moves-1)
	return b
}

// reliesOnAgents reports whether the events do not wait for listings, which can take hours.
func reliesOnAgents() bool { return *system == "agents" && listsSlowly() }

// startDrover adds the services of the fillers last, so that no director fetches their sockets while those are created.
func (b *benchmark) startDrover() {
	text := droverSpec(b.fillers)
	b.startDaemons(text)
	b.awaitServers(nil)
	for i, f := range b.fillers {
		if f.pool != "" {
			b.backends[i].listenFor(f)
			f.holdSockets(b.backends[i])
		}
		text += f.spec()
	}
	file := b.pair[0].path("site.yaml")
	b.must(os.WriteFile(file, []byte(text), 0o600))
	b.pair[0].insist("apply", "-f", file)
}

func (b *benchmark) currentRoles() (active, standby *host) {
	b.await("a holder of the VIP", func(context.Context) error { return b.checkMovedFrom(nil) })
	i := slices.Index(b.pair, b.watches[vip].state().last)
	return b.pair[i], b.pair[1-i]
}

// awaitServers waits until the servers of the echo service and of some fillers are in service.
func (b *benchmark) awaitServers(fillers []filler) {
	b.await("all real servers", func(ctx context.Context) error {
		active, _ := b.currentRoles()
		t, err := active.table(ctx)
		unserved := func(f filler) bool { return len(t.weights(f.port)) == 0 }
		if err == nil && (len(t.weights(services[0].port)) < len(b.backends) || slices.ContainsFunc(fillers, unserved)) {
			return fmt.Errorf("some are out of service on %s", active)
		}
		return err
	})
}

// replenish opens real connections in place of those that have ended.
func (b *benchmark) replenish() {
	b.awaitServers(b.fillers)
	for kind, want := range map[behaviour]int{idle: idleConnections, busy: busyConnections} {
		b.prepare("open connections", func() error {
			var opened []*connection
			for range want - len(b.traffic.matching(func(k *connection) bool { return isOpen(k) && k.behaviour == kind })) {
				opened = append(opened, b.traffic.open(services[0], kind))
			}
			return b.awaitAccepted(opened)
		})
	}
}

// measure runs an event that must move the VIP a number of times.
func (b *benchmark) measure(name string, moves int, event func(active, standby *host)) {
	moves += b.watches[vip].state().moves
	b.replenish()
	list := b.traffic.matching(isOpen)
	time.Sleep(list[len(list)-1].opened + syncDelay - b.log.now())
	active, standby := b.currentRoles()
	b.log.beginRound()
	b.t.Logf("%7.2f %s begins", b.log.now().Seconds(), name)
	cpuBefore, residentBefore := b.usage()
	b.began = b.log.now()
	event(active, standby)
	// Half of the idle connections wake up during the recovery, and the others afterwards.
	b.exercise(func(k *connection) bool { return k.behaviour == busy || k.port/2%2 == 0 })
	served := b.log.now() - b.began
	missing, complete := b.awaitEntries()
	if name == "drain" {
		b.setDrained(active, b.backends[0], false)
		b.replenish()
	}
	time.Sleep(*aftermath)
	b.exercise(isOpen)
	cpu, resident := b.usage()
	resident = max(resident, residentBefore)
	broken := len(b.traffic.matching(func(k *connection) bool { return k.err != nil && slices.Contains(list, k) }))
	extraMoves := b.watches[vip].state().moves - moves
	fmt.Printf("| %s | %s | %d | %d of %d | %d | %d | %.1f | %s | %.2f | %d |\n", *system, name, *tableSize, broken, len(list), missing,
		extraMoves, served.Seconds(), complete, (cpu - cpuBefore).Seconds(), resident)
	if *system != "keepalived" && (broken+missing+extraMoves > 0 || resident >= maxResidentMiB) {
		b.t.Errorf("%s: want no broken connection, no missing entry, no extra move, and less than %d MiB", name, maxResidentMiB)
	}
}

// awaitZero waits until a number is 0, or has not fallen for a time, and returns it.
func awaitZero(limit time.Duration, count func() int) int {
	n := count()
	for lowest, progress := n, time.Now(); n > 0 && time.Since(progress) < limit; n = count() {
		if n < lowest {
			lowest, progress = n, time.Now()
		}
		time.Sleep(100 * time.Millisecond)
	}
	return n
}

// exercise sends a request on the connections that match, and ends those that hang.
func (b *benchmark) exercise(match func(*connection) bool) {
	now := b.log.now()
	waits := func(k *connection) bool { return isOpen(k) && match(k) && (k.verified < now || k.isClosing()) }
	for _, k := range b.traffic.matching(waits) {
		wakeup.Signal(k.verify)
	}
	awaitZero(giveUp, func() int { return len(b.traffic.matching(waits)) })
	for _, k := range b.traffic.matching(waits) {
		b.traffic.end(k, os.ErrDeadlineExceeded)
	}
}

// awaitEntries returns the number of generated connections that the holder lacks, or the seconds after which it had all.
func (b *benchmark) awaitEntries() (missing int, seconds string) {
	limit := giveUp
	if *system == "keepalived" { // only the sync daemon can deliver entries
		limit = syncDelay
	}
	missing = awaitZero(limit, func() int {
		active, _ := b.currentRoles()
		return b.fillers[0].missing(active) + b.fillers[1].missing(active)
	})
	if missing > 0 {
		return missing, "never"
	}
	return 0, fmt.Sprintf("%.1f", (b.log.now() - b.began).Seconds())
}

// drainServer drains a server with half of all connections. The times count from when its real clients close theirs.
func (b *benchmark) drainServer(active, _ *host) {
	server := b.backends[0]
	b.setDrained(active, server, true)
	time.Sleep(syncDelay)
	onServer := func(k *connection) bool { return k.server == server }
	b.exercise(onServer)
	b.began = b.log.now()
	for _, k := range b.traffic.matching(onServer) {
		k.close()
	}
	b.awaitDrained(active, server)
}

func (b *benchmark) failPower(active, _ *host) {
	b.cutPower(active)
	b.await("a failover", func(context.Context) error { return b.checkMovedFrom(active) })
}

func (b *benchmark) bootAndPromote(active, standby *host) {
	b.boot(standby)
	b.balancer.promote(active, standby)
	b.await("a handover", func(context.Context) error { return b.checkMovedFrom(active) })
}

// cutPower keeps the network namespace of the director: freeing its table would stall the other hosts, which share its kernel.
func (b *benchmark) cutPower(h *host) {
	if !h.machine.On() {
		return
	}
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", h.daemon.Process.Pid))
	b.must(err)
	b.t.Cleanup(func() { _ = namespace.Close() })
	h.powerOff()
}

// usage returns the CPU time of the daemons on both directors, and the larger of their peaks of resident memory.
func (b *benchmark) usage() (cpu time.Duration, residentMiB int) {
	for _, h := range b.pair {
		cpu += time.Duration(b.readNumber(filepath.Join(h.cgroup.Name(), "cpu.stat"), "usage_usec")) * time.Microsecond
		if h.daemon == nil || h.stopping {
			continue
		}
		kib := 0
		for _, pid := range h.processes() {
			kib += b.readNumber(fmt.Sprintf("/proc/%d/status", pid), "VmHWM:")
		}
		residentMiB = max(residentMiB, kib>>10)
	}
	return cpu, residentMiB
}

// readNumber returns the number after a key in a file.
func (c *cluster) readNumber(path, key string) (n int) {
	text, err := os.ReadFile(path)
	c.must(err)
	_, rest, _ := strings.Cut(string(text), key)
	_, err = fmt.Sscan(rest, &n)
	c.must(err)
	return n
}
