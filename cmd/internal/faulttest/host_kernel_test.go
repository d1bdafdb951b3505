//go:build kernel

package faulttest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/daemontest"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/lab/topology"
)

// longestLease is also the minimum duration of a reboot. A real voter waits for its former grants from the start of its new clock, which
// the hosts here do not get.
const longestLease = 2 * time.Second

// host is a director, or a member of the pool with its agent and an echo server. The fields from daemon on belong to the goroutine of the
// test.
type host struct {
	c        *cluster
	name     string
	address  netip.Addr
	director bool
	machine  *topology.Machine
	dir      string // has etc, the disk and the socket
	api      *api.Client

	daemon   *daemontest.Process // nil if the test has ended it
	stopping bool                // the daemon has received SIGTERM
	outdated bool                // the file has changed since the start of the daemon
	joins    bool                // the host was added to an existing cluster
	echo     net.Listener
	offSince time.Time
}

func (h *host) String() string { return h.name }

func (h *host) path(name string) string { return filepath.Join(h.dir, name) }

// program returns the name of the daemon without "drover-".
func (h *host) program() string {
	if h.director {
		return "director"
	}
	return "realserver"
}

// configure writes the file of the daemon, with the voters that the cluster should have.
func (h *host) configure() {
	text := "pool: web\ndrain: 0s\n"
	if h.director {
		text = fmt.Sprintf("director: {interface: eth0, socket: %s}\n", h.path("socket"))
	}
	text += fmt.Sprintf("cluster:\n  name: %s\n  address: %s\n  key_file: cluster.key\n", h.name, h.address)
	text += fmt.Sprintf("  lease: %s\n  groups: [%s]\n", h.c.lease, strings.Join(h.c.groups, ", "))
	if h.director {
		text += fmt.Sprintf("  longest_lease: %s\n", longestLease)
	}
	if h.joins {
		text += "  existing: true\n"
	}
	text += "  voters:\n"
	for _, v := range h.c.voters {
		text += fmt.Sprintf("    - {name: %s, address: %s, director: %t}\n", v.name, v.address, v.director)
	}
	h.c.must(renameio.WriteFile(h.path("etc/"+h.program()+".yaml"), []byte(text), 0o644))
	h.outdated = true
}

// powerOn boots the host with its files, its disk and a new boot ID.
func (h *host) powerOn() {
	time.Sleep(time.Until(h.offSince.Add(longestLease)))
	h.c.must(h.c.world.PowerOn(h.name))
	h.c.must(h.machine.Do(func() (err error) {
		if !h.director {
			if h.echo, err = net.Listen("tcp4", fmt.Sprintf(":%d", echoPort)); err != nil {
				return err
			}
			go serveEcho(h.echo)
		}
		return errors.Join(
			os.WriteFile("/run/boot_id", []byte(rand.Text()+"\n"), 0o444),
			unix.Mount("/run/boot_id", "/proc/sys/kernel/random/boot_id", "", unix.MS_BIND, ""),
			unix.Mount(h.path("etc"), "/etc/drover", "", unix.MS_BIND, ""),
			unix.Mount(h.path("disk"), "/var/lib/drover", "", unix.MS_BIND, ""),
			os.Mkdir("/run/drover", 0o755),
		)
	}))
}

func serveEcho(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(conn, conn)
			_ = conn.Close()
		}()
	}
}

// powerOff removes the cable before it kills the daemon, so that no other host sees connections close.
func (h *host) powerOff() {
	if !h.machine.On() {
		return
	}
	h.signal(syscall.SIGSTOP)
	h.c.must(h.c.world.PowerOff(h.name))
	h.kill()
	if h.echo != nil {
		_ = h.echo.Close()
	}
	h.offSince = time.Now()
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
	h.c.log.logf(h.name, "starting")
	// All hosts share one CPU. With their usual priority, the daemons would starve the commands and the threads of the kernel.
	cmd := exec.Command("setpriv", "--bounding-set=-sys_nice", filepath.Join(h.c.programs, "drover-"+h.program()))
	h.daemon = daemontest.Start(withoutLog{h.c.t}, cmd, func(cmd *exec.Cmd) error {
		cmd.Stdout = &logWriter{timeline: h.c.log, source: h.name}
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
	if h.daemon != nil {
		h.daemon.Kill()
	}
	h.daemon, h.stopping = nil, false
}

// stop begins a graceful shutdown.
func (h *host) stop() {
	h.checkAlive()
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

// weights returns the weights of the real servers in the host's kernel, by port and address.
func (h *host) weights(ctx context.Context) (map[uint16]state, error) {
	out := map[uint16]state{echoPort: {}, ledgerPort: {}, sourcePort: {}}
	return out, h.machine.Do(func() error {
		conn, err := ipvs.Dial(ctx, ipvs.Config{})
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		services, err := conn.Services(ctx)
		for _, s := range services {
			for _, d := range s.Destinations {
				if servers := out[s.Port]; servers != nil && d.Weight > 0 {
					servers[d.Addr.String()] = fmt.Sprint(d.Weight)
				}
			}
		}
		return err
	})
}

// drover runs the command line against this director, and returns the exit status and a description. The process runs outside of the
// host, as if through an SSH tunnel, so that it reports an outcome even if the host loses power.
func (h *host) drover(stdin string, args ...string) (status int, text string) {
	ctx, cancel := context.WithTimeout(h.c.ctx, patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(h.c.programs, "drover"), append([]string{"--director", h.path("socket")}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	status = cmd.ProcessState.ExitCode()
	text = fmt.Sprintf("%s$ drover %s: exit status %d: %s", h.name, strings.Join(args, " "), status, strings.TrimSpace(string(out)))
	if status < 0 && h.c.ctx.Err() == nil {
		h.c.t.Errorf("the command did not exit by itself: %v: %s", err, text)
	}
	return status, text
}
