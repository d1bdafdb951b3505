package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// asDaemon is the environment variable that makes the test binary run as a distributor.
const asDaemon = "DROVER_TEST_DISTRIBUTOR"

func TestMain(m *testing.M) {
	if os.Getenv(asDaemon) != "" {
		main()
	}
	os.Exit(m.Run())
}

// installation is a distributor with an http listener that responds itself, and a tcp listener in front of an echo server.
type installation struct {
	t                     *testing.T
	program, file, socket string
	web, tcp              netip.AddrPort
	echo                  string
	client                *api.Client
}

func install(t *testing.T) *installation {
	dir := t.TempDir()
	x := &installation{
		t: t, program: filepath.Join(dir, "program"), file: filepath.Join(dir, "d.yaml"), socket: filepath.Join(dir, "s"),
		web: nettest.Free(t), tcp: nettest.Free(t),
		echo: nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) { _, _ = io.Copy(c, c) }).Addr().String(),
	}
	x.client, _ = api.NewClient(x.socket)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	x.link(self)
	x.configure(2, "")
	return x
}

// link installs another program.
func (x *installation) link(program string) {
	_ = os.Remove(x.program)
	if err := os.Symlink(program, x.program); err != nil {
		x.t.Fatal(err)
	}
}

func (x *installation) configure(threads int, more string) {
	filetest.Replace(x.t, x.file, fmt.Sprintf(`
distributor: {threads: %d, socket: %s, acme_storage: acme.json, access_log: access.log}
http: {listen: ""}
listeners: [{name: web, address: [127.0.0.1, 127.0.0.2], port: %d}, {address: 127.0.0.1, port: %d, protocol: tcp}]
pools: [{name: db, checks: tcp, real_servers: [{name: echo, address: "%s"}]}]
routes: [{listener: web, answer: 204}, {pool: db}]
%s`, threads, x.socket, x.web.Port(), x.tcp.Port(), x.echo, more))
}

// start starts a process. Its successors are killed when the test ends.
func (x *installation) start() *daemontest.Process {
	cmd := exec.Command(x.program, "--config", x.file)
	cmd.Env, cmd.SysProcAttr = append(os.Environ(), asDaemon+"=1"), &syscall.SysProcAttr{Setpgid: true}
	p := daemontest.Start(x.t, cmd, (*exec.Cmd).Start)
	x.t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	return p
}

func (x *installation) status() (s api.Distributor) {
	_ = x.client.Do(x.t.Context(), "GET", "/v1/status", nil, &s)
	return s
}

// upgrade returns the ID of the new process, once that reports its status.
func (x *installation) upgrade() (int, error) {
	var next api.Upgraded
	if err := x.client.Do(x.t.Context(), "POST", "/v1/upgrade", nil, &next); err != nil {
		return 0, err
	}
	polltest.Until(x.t, "the new process reports its status", func() bool { return x.status().PID == next.PID })
	return next.PID, nil
}

// load sends requests, each on a new connection, until the returned function is called. All must succeed.
func (x *installation) load() (stop func()) {
	var clients sync.WaitGroup
	done := make(chan struct{})
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, host := range []string{"127.0.0.1", "127.0.0.2"} {
		clients.Go(func() {
			for {
				res, err := client.Post(fmt.Sprintf("http://%s:%d/", host, x.web.Port()), "", nil)
				if err != nil || res.Body.Close() != nil || res.StatusCode != http.StatusNoContent {
					x.t.Errorf("a request failed: %v, %v", res, err)
					return
				}
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	return sync.OnceFunc(func() { close(done); clients.Wait() })
}

func echoes(c net.Conn) bool {
	_, _ = io.WriteString(c, "ping\n")
	line, _ := bufio.NewReader(c).ReadString('\n')
	return line == "ping\n"
}

func TestUpgradeLosesNoConnection(t *testing.T) {
	x := install(t)
	first := x.start().Ready()
	session := nettest.Dial(t, x.tcp.String())
	if !echoes(session) {
		t.Fatal("the session does not work")
	}
	stop := x.load()
	defer stop()
	first.Signal(syscall.SIGUSR2)
	polltest.Until(t, "a new process has taken over", func() bool { return slices.Contains(x.status().Replaced, first.Process.Pid) })
	for _, threads := range []int{1, 3} {
		x.configure(threads, "")
		pid, err := x.upgrade()
		if err != nil {
			t.Fatal(err)
		}
		polltest.Until(t, "systemd knows the new process", func() bool { return len(first.Notifications(fmt.Sprint("MAINPID=", pid))) == 1 })
	}
	stop()
	if !echoes(session) || !echoes(nettest.Dial(t, x.tcp.String())) {
		t.Error("a session does not work after the upgrades")
	}
	active := func() int { return x.status().Pools[0].Servers[0].Active }
	polltest.Until(t, "the sessions of both processes count", func() bool { return active() == 2 })
	_ = session.Close()
	polltest.Until(t, "the replaced processes have ended", func() bool { return active() == 1 && len(x.status().Replaced) == 0 })
	if list := first.Notifications("STOPPING"); len(list) > 0 {
		t.Errorf("a replaced process has notified systemd: %q", list)
	}
}

func TestFailedUpgradeChangesNothing(t *testing.T) {
	x := install(t)
	p := x.start().Ready()
	defer x.load()()
	x.configure(1, "session_tickets: {key_file: missing}")
	if _, err := x.upgrade(); err == nil || !strings.Contains(err.Error(), "missing") {
		t.Errorf("with a missing file: %v", err)
	}
	x.configure(1, "")
	self, _ := os.Readlink(x.program)
	withoutHandovers := filepath.Join(t.TempDir(), "old")
	if err := os.WriteFile(withoutHandovers, []byte("#!/bin/sh\necho '{\"ready\": true}' >&3\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for program, want := range map[string]string{
		"/bin/false": "ended without taking over", "/missing": "failed to start", withoutHandovers: "too far apart",
	} {
		x.link(program)
		if _, err := x.upgrade(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s: %v", program, err)
		}
	}
	if pid := x.status().PID; pid != p.Process.Pid || len(p.Notifications("MAINPID")) > 0 {
		t.Errorf("process %d serves instead of %d", pid, p.Process.Pid)
	}
	x.link(self)
	if _, err := x.upgrade(); err != nil {
		t.Errorf("after the repair: %v", err)
	}
}

func TestReplacedProcessEndsAtItsTimeout(t *testing.T) {
	x := install(t)
	x.configure(1, "timeouts: {upgrade: 100ms}")
	x.start().Ready()
	session := nettest.Dial(t, x.tcp.String())
	if _, err := x.upgrade(); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the session is closed", func() bool { return !echoes(session) })
}

func TestReplacedProcessFollowsLogRotation(t *testing.T) {
	x := install(t)
	old := x.start().Ready()
	logged, open := nettest.Dial(t, x.tcp.String()), nettest.Dial(t, x.tcp.String())
	echoes(logged)
	echoes(open)
	if _, err := x.upgrade(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(filepath.Dir(x.file), "access.log")
	hasOpen := func(path string) bool {
		fds, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", old.Process.Pid))
		return slices.ContainsFunc(fds, func(fd string) bool {
			target, _ := os.Readlink(fd)
			return target == path
		})
	}
	_ = logged.Close()
	polltest.Until(t, "the old process has written a line", func() bool { info, err := os.Stat(path); return err == nil && info.Size() > 0 })
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the old process has closed the rotated file", func() bool { return !hasOpen(path + ".1") })
	if !echoes(open) {
		t.Error("the old process has ended")
	}
	if hasOpen(path) {
		t.Error("the old process has opened a new file without a line for it")
	}
	_ = open.Close()
	polltest.Until(t, "the last line is in a new file", func() bool { info, err := os.Stat(path); return err == nil && info.Size() > 0 })
}

func TestSecondDistributorIsRefused(t *testing.T) {
	x := install(t)
	first := x.start().Ready()
	second := x.start()
	if status := second.Wait(); status != 1 || !strings.Contains(second.Log(), "already in use by another process") {
		t.Errorf("status %d: %s", status, second.Log())
	}
	if pid := x.status().PID; pid != first.Process.Pid {
		t.Errorf("the socket belongs to process %d instead of %d", pid, first.Process.Pid)
	}
}

func TestDrainSurvivesReloadUpgradeAndRestart(t *testing.T) {
	x := install(t)
	p := x.start().Ready()
	session := nettest.Dial(t, x.tcp.String())
	drain := func(end bool) {
		t.Helper()
		var out api.DrainResult
		if err := x.client.Do(t.Context(), "POST", "/v1/drains", api.DrainRequest{Server: "echo", End: end}, &out); err != nil || !out.Modified {
			t.Fatalf("got %+v, %v", out, err)
		}
	}
	expect := func(when, state string) {
		t.Helper()
		polltest.Until(t, when+" the server is "+state, func() bool {
			list, err := api.GetServices.Call(t.Context(), x.client)
			return err == nil && list.Services[0].Servers[0].State == state
		})
		c, err := net.Dial("tcp", x.tcp.String()) // may see the reset of a pool without servers
		if err == nil {
			defer func() { _ = c.Close() }()
		}
		if (err == nil && echoes(c)) != (state == admin.In) {
			t.Errorf("%s, a new session does not match the state %s", when, state)
		}
	}
	echoes(session)
	drain(false)
	expect("at first", admin.Draining)
	p.Signal(syscall.SIGHUP)
	polltest.Until(t, "the file is reloaded", func() bool { return strings.Contains(p.Log(), "file read") })
	expect("after a reload", admin.Draining)
	pid, err := x.upgrade()
	if err != nil {
		t.Fatal(err)
	}
	expect("after an upgrade", admin.Draining)
	_ = session.Close()
	expect("without sessions", admin.Drained)
	_ = syscall.Kill(pid, syscall.SIGKILL)
	p.Wait()
	x.start().Ready()
	expect("after a restart", admin.Drained)
	drain(true)
	expect("after the drain", admin.In)
}

// systemd signals only the current process, and kills the others once it has ended. Other supervisors signal all of them.
func TestStopDrainsReplacedProcesses(t *testing.T) {
	for _, signalsAll := range []bool{false, true} {
		x := install(t)
		x.configure(1, "timeouts: {drain: 1m}")
		first := x.start().Ready()
		session := nettest.Dial(t, x.tcp.String())
		if !echoes(session) {
			t.Fatal("the session does not work")
		}
		current := x.mustUpgrade()
		if signalsAll {
			first.Signal(syscall.SIGTERM)
		}
		_ = syscall.Kill(current, syscall.SIGTERM)
		polltest.Until(t, "the listeners are closed", func() bool {
			c, err := net.Dial("tcp", x.tcp.String())
			return err != nil || c.Close() != nil
		})
		time.Sleep(500 * time.Millisecond) // in which no process may end
		if !echoes(session) || !runs(current) {
			t.Errorf("signalsAll is %t: the session or the current process has ended", signalsAll)
		}
		_ = session.Close()
		polltest.Until(t, "both processes have ended", func() bool { return !runs(current) && !runs(first.Process.Pid) })
	}
}

func TestReplacedProcessEndsAfterTheDrain(t *testing.T) {
	x := install(t)
	x.configure(1, "timeouts: {drain: 100ms}")
	x.start().Ready()
	session := nettest.Dial(t, x.tcp.String())
	if !echoes(session) {
		t.Fatal("the session does not work")
	}
	_ = syscall.Kill(x.mustUpgrade(), syscall.SIGTERM)
	polltest.Until(t, "the session is closed", func() bool { return !echoes(session) })
}

// runs reports whether a process exists and is not a zombie.
func runs(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}
