//go:build kernel

package faulttest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/renameio/v2"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/host/sysmon"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/lab/topology"
)

// host is a node: a director, or a member of the pool with its agent and echo servers. A director and an agent can share a machine. The
// fields from programs on belong to the goroutine of the test.
type host struct {
	c        *cluster
	name     string
	address  netip.Addr
	address6 netip.Addr
	director bool
	nodes    []*host // all on this machine, the director first
	machine  *topology.Machine
	cgroup   *os.File
	dir      string // has etc, the disk and the socket
	api      *api.Client

	programs  string              // the directory with the daemon
	daemon    *daemontest.Process // nil if the test has ended it
	stopping  bool                // the daemon has received SIGTERM
	outdated  bool                // the file has changed since the start of the daemon
	joins     bool                // the host was added to an existing cluster
	preempts  bool                // the director has a higher priority, and preempt
	moreKeys  string              // the end of its file
	listeners []io.Closer
	offSince  time.Time
}

func (h *host) String() string { return h.name }

func (h *host) path(name string) string { return filepath.Join(h.dir, name) }

// addAgent makes the machine of a director a real server, too.
func (h *host) addAgent() {
	agent := *h
	agent.name, agent.director = h.name+"-web", false
	h.nodes = []*host{h, &agent}
	agent.nodes = h.nodes
}

// server returns the member of the pool on this machine, or nil.
func (h *host) server() *host {
	if last := h.nodes[len(h.nodes)-1]; !last.director {
		return last
	}
	return nil
}

// addressFor returns the address under which a service lists this server.
func (h *host) addressFor(s *service) netip.Addr {
	if s.address().Addr().Is6() {
		return h.address6
	}
	return h.address
}

// program returns the name of the daemon without "drover-".
func (h *host) program() string {
	switch {
	case !h.director:
		return "realserver"
	case h.c.distributes:
		return "distributor"
	}
	return "director"
}

// configure writes the file of the daemon, with the voters that the cluster should have.
func (h *host) configure() {
	text := fmt.Sprintf("pool: [web, %s]\ndrain: 0s\n", h.name)
	if h.c.agentsDrain {
		text = "pool: web\n"
	}
	if h.director {
		text = fmt.Sprintf("director:\n  interface: eth%d\n  socket: %s\n", min(h.c.uplinks, 1), h.path("socket"))
	}
	if h.director && *shortcut {
		text += "  shortcut: true\n"
	}
	if h.director && h.c.hooks {
		text += fmt.Sprintf("  role_hooks: [{user: root, script: [/bin/sh, -c, 'echo >>%s']}]\n", h.path("hooks"))
	}
	address := h.address.String()
	if h != h.nodes[0] {
		address += ":7947"
	}
	text += fmt.Sprintf("cluster:\n  name: %s\n  address: %s\n  key_file: cluster.key\n", h.name, address)
	text += fmt.Sprintf("  mode: %s\n  groups: [%s]\n", h.c.mode, strings.Join(h.c.groups, ", "))
	if h.c.longestLease > 0 {
		text += fmt.Sprintf("  lease: %s\n", h.c.lease)
	}
	if h.director && h.c.longestLease > 0 {
		text += fmt.Sprintf("  longest_lease: %s\n", h.c.longestLease)
	}
	if h.director && h.c.keeps {
		text += "  without_majority: keep\n"
	}
	if h.preempts {
		text += "  priority: 200\n  preempt: true\n"
	}
	if h.nodes[0].joins {
		text += "  existing: true\n"
	}
	text += "  voters:\n"
	for _, v := range h.c.voters {
		text += fmt.Sprintf("    - {name: %s, address: %s, director: %t}\n", v.name, v.address, v.director)
	}
	h.c.must(renameio.WriteFile(h.path("etc/"+h.program()+".yaml"), []byte(text+h.moreKeys), 0o644))
	h.outdated = true
}

// powerOn boots the host with its files, its disk and a new boot ID.
func (h *host) powerOn() {
	time.Sleep(time.Until(h.offSince.Add(h.c.longestLease)))
	h.c.must(h.c.world.PowerOn(h.machine.Name))
	h.c.must(h.machine.Do(func() error {
		if server := h.server(); server != nil {
			if err := errors.Join(h.c.traffic.listen(server), server.serveName()); err != nil {
				return err
			}
		}
		return errors.Join(
			h.c.shortenRetransmissions(),
			h.c.routeToCrowd(),
			os.WriteFile("/run/boot_id", []byte(rand.Text()+"\n"), 0o444),
			unix.Mount("/run/boot_id", "/proc/sys/kernel/random/boot_id", "", unix.MS_BIND, ""),
			unix.Mount(h.path("etc"), "/etc/drover", "", unix.MS_BIND, ""),
			unix.Mount(h.path("disk"), "/var/lib/drover", "", unix.MS_BIND, ""),
			os.Mkdir("/run/drover", 0o755),
		)
	}))
	if h.c.living && h.director { // for NAT
		h.c.must(h.machine.Do(func() error { return setIPv4("1", "ip_forward") }))
	}
	if server := h.server(); h.c.living && server != nil {
		server.serveCrowd()
	}
}

// boot powers the host on, and starts its daemons in the order of their units.
func (h *host) boot() {
	h.powerOn()
	for i, node := range h.nodes {
		if i > 0 {
			h.nodes[i-1].awaitReady()
		}
		node.start()
	}
}

// powerOff removes the cable before it kills the daemons, so that no other host sees connections close.
func (h *host) powerOff() {
	if !h.machine.On() {
		return
	}
	for _, node := range h.nodes {
		node.signal(syscall.SIGSTOP)
		node.exposeToStop()
	}
	if len(h.nodes) > 1 {
		// With a local real server in IPVS, the kernel can keep references to the interface, whose removal then waits forever.
		h.c.must(h.c.world.Cut(h.machine.Name, ""))
		ctx := context.WithoutCancel(h.c.ctx)
		h.c.must(h.withIPVS(ctx, func(conn *ipvs.Client) error {
			return errors.Join(conn.Apply(ctx, []ipvs.Command{ipvs.Flush()})...)
		}))
	}
	h.c.must(h.c.world.PowerOff(h.machine.Name))
	for _, node := range h.nodes {
		node.kill()
		node.offSince = time.Now()
	}
	h.closeListeners()
}

func (h *host) closeListeners() {
	for _, node := range h.nodes { // with a floating address, a director has the application
		for _, l := range node.listeners {
			_ = l.Close()
		}
		node.listeners = nil
	}
	if server := h.server(); server != nil {
		h.c.traffic.dropSockets(server)
	}
}

// withoutLog keeps daemontest from printing the log of each process after a failure: the timeline has them.
type withoutLog struct{ testing.TB }

func (withoutLog) Failed() bool { return false }

// start starts the daemon unless it is running. It first waits for one that is shutting down.
func (h *host) start() {
	if h.stopping {
		h.awaitExit()
	}
	if h.daemon != nil || !h.machine.On() {
		return
	}
	cmd := exec.Command(filepath.Join(h.programs, "drover-"+h.program()))
	cmd.Env = append(cmd.Environ(), "DROVER_RESTART_SIGNAL=SIGINT") // as in the unit of the agent
	h.run(cmd)
}

// run starts a command as the daemon of the host.
func (h *host) run(cmd *exec.Cmd) {
	h.c.log.logf(h.name, "starting")
	cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(h.cgroup.Fd())}
	h.daemon = daemontest.Start(withoutLog{h.c.t}, cmd, func(cmd *exec.Cmd) error {
		cmd.Stdout = &logWriter{timeline: h.c.log, source: h.name, running: sync.OnceFunc(func() { sysmon.Calm(cmd.Process.Pid) })}
		cmd.Stderr = cmd.Stdout
		return h.machine.Start(cmd)
	})
	h.outdated = false
}

func (h *host) awaitReady() {
	h.c.await("the start of "+h.name, func(context.Context) error {
		if len(h.daemon.Notifications("READY=1")) == 0 {
			return errors.New("the daemon is not ready")
		}
		return nil
	})
}

// checkAlive fails the test if the daemon has exited by itself.
func (h *host) checkAlive() {
	if h.daemon != nil && !h.stopping && h.daemon.Ended() {
		h.c.t.Fatalf("the daemon of %s has exited: %v", h.name, h.daemon.ProcessState)
	}
}

func (h *host) signal(s syscall.Signal) {
	if h.daemon != nil {
		_ = h.daemon.Process.Signal(s) // checkAlive reports a daemon that has exited
	}
}

func (h *host) kill() {
	h.checkAlive()
	h.c.expose(agentSilent, h)
	if h.daemon != nil {
		h.daemon.Kill()
	}
	h.daemon, h.stopping = nil, false
}

// stop begins a graceful shutdown.
func (h *host) stop() {
	h.checkAlive()
	h.exposeToStop()
	h.signal(syscall.SIGTERM)
	h.stopping = h.daemon != nil
}

func (h *host) awaitExit() {
	h.signal(syscall.SIGCONT)
	h.daemon.Wait()
	h.kill()
}

// restart ends the daemon with the signal that drover restart uses in a healthy cluster, and waits until the next one is ready.
func (h *host) restart() {
	if h.director {
		h.stop()
	} else {
		h.kill()
	}
	h.start()
	h.awaitReady()
}

// eraseDisk empties /var/lib/drover of a host that is off.
func (h *host) eraseDisk() {
	entries, err := os.ReadDir(h.path("disk"))
	h.c.must(err)
	for _, e := range entries {
		h.c.must(os.RemoveAll(h.path("disk/" + e.Name())))
	}
}

// limitDisk sets the size of /var/lib/drover to what is in use, or back to diskSize.
func (h *host) limitDisk(full bool) {
	size := int64(diskSize)
	if full {
		var st unix.Statfs_t
		h.c.must(os.WriteFile(h.path("disk/filler"), []byte{0}, 0o600)) // a size of 0 would mean unlimited
		h.c.must(unix.Statfs(h.path("disk"), &st))
		size = int64(st.Blocks-st.Bfree) * st.Bsize
	}
	err := unix.Mount("", h.path("disk"), "", unix.MS_REMOUNT, fmt.Sprint("size=", size))
	if full && errors.Is(err, unix.EINVAL) { // the daemon has written more in the meantime
		h.limitDisk(full)
		return
	}
	h.c.must(err)
}

// withIPVS calls f with a client of the host's kernel.
func (h *host) withIPVS(ctx context.Context, f func(*ipvs.Client) error) error {
	return h.machine.Do(func() error {
		conn, err := ipvs.Dial(ctx, ipvs.Config{})
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		return f(conn)
	})
}

// table has the real servers in a kernel, by the port of their service.
type table map[uint16][]ipvs.DestinationEntry

func (h *host) table(ctx context.Context) (table, error) {
	out := table{}
	return out, h.withIPVS(ctx, func(conn *ipvs.Client) error {
		services, err := conn.Services(ctx)
		for _, s := range services {
			out[s.Port] = s.Destinations
		}
		return err
	})
}

// weights returns the weights above 0 in a service, by address.
func (t table) weights(port uint16) state {
	out := state{}
	for _, d := range t[port] {
		if d.Weight > 0 {
			out[d.Addr.String()] = fmt.Sprint(d.Weight)
		}
	}
	return out
}

// entries returns the kernel's entries for the connections of the client, by the client's port.
func (h *host) entries(ctx context.Context) (map[uint16]ipvs.Connection, error) {
	out := map[uint16]ipvs.Connection{}
	return out, h.eachEntry(ctx, func(x ipvs.Connection) {
		if h.c.isClient(x.Client.Addr()) {
			out[x.Client.Port()] = x
		}
	})
}

// eachEntry calls visit for each entry in the kernel's table of connections.
func (h *host) eachEntry(ctx context.Context, visit func(ipvs.Connection)) error {
	return h.withIPVS(ctx, func(conn *ipvs.Client) error {
		return conn.Connections(ctx, func(x ipvs.Connection) error {
			visit(x)
			return nil
		})
	})
}

// sockets returns the client's ports of the host's established sockets for a service.
func (h *host) sockets(s *service) (ports []uint16, err error) {
	err = h.machine.Do(func() error {
		family := uint8(unix.AF_INET)
		if s.address().Addr().Is6() {
			family = unix.AF_INET6
		}
		list, err := netlink.SocketDiagTCP(family)
		for _, x := range list {
			peer, _ := netip.AddrFromSlice(x.ID.Destination)
			if x.State == netlink.TCP_ESTABLISHED && x.ID.SourcePort == s.port && h.c.isClient(peer.Unmap()) {
				ports = append(ports, x.ID.DestinationPort)
			}
		}
		return err
	})
	return ports, err
}

// drover runs the command line against this director, and returns the exit status and a description. The process runs outside of the
// host, as if through an SSH tunnel, so that it reports an outcome even if the host loses power.
func (h *host) drover(stdin string, args ...string) (status int, text string) {
	status, _, text = h.droverOutput(stdin, args...)
	return status, text
}

// droverOutput is like drover, and also returns the standard output.
func (h *host) droverOutput(stdin string, args ...string) (status int, stdout []byte, text string) {
	ctx, cancel := context.WithTimeout(h.c.ctx, 2**patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(h.c.programs, "drover"), append([]string{"--director", h.path("socket")}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	out := string(stdout)
	if json.Valid(stdout) {
		out = strings.Join(strings.Fields(out), " ")
	}
	status = cmd.ProcessState.ExitCode()
	text = fmt.Sprintf("%s$ drover %s: exit status %d: %s", h.name, strings.Join(args, " "), status, strings.TrimSpace(out+stderr.String()))
	if status < 0 && h.c.ctx.Err() == nil {
		h.c.t.Errorf("the command did not exit by itself: %v: %s", err, text)
	}
	return status, stdout, text
}
