//go:build kernel

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/lab/topology"
)

const both = "vips: [10.0.0.100, 'fd00::100']\ncheck_interval: 1s\n"

var vips = []netip.Addr{netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("fd00::100")}

// inLab reports whether this is the kernel of the lab, which has all required features.
func inLab() bool {
	b, _ := os.ReadFile("/proc/cpuinfo")
	return bytes.Contains(b, []byte("User Mode Linux"))
}

// world has a client and a real server on one network.
type world struct {
	t           *testing.T
	client, web *topology.Machine
	config      string
}

func newWorld(t *testing.T) *world {
	t.Helper()
	for _, module := range []string{"veth", "bridge", "dummy", "ipv6", "sch_ingress", "cls_matchall", "act_mirred"} {
		_ = exec.Command("modprobe", module).Run() // built in, or the test reports what is missing
	}
	host := func(name, last string) topology.Host {
		return topology.Host{Name: name, Interfaces: []topology.Interface{{Network: "lan", Addresses: []netip.Prefix{
			netip.MustParsePrefix("10.0.0." + last + "/24"), netip.MustParsePrefix("fd00::" + last + "/64")}}}}
	}
	top, err := topology.New([]topology.Network{{Name: "lan"}}, []topology.Host{host("client", "2"), host("web", "11")}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(top.Close)
	w := &world{t: t, client: top.Machine("client"), web: top.Machine("web")}
	w.config = filepath.Join(w.web.Dir, "realserver.yaml")
	filetest.Write(t, w.config, both)
	// Wait until the cable has carrier and no address is tentative.
	w.eventually("the network is up", func() bool {
		up := true
		for _, m := range top.Machines() {
			w.do(m, func() error {
				l, err := netlink.LinkByName("eth0")
				if err != nil {
					return err
				}
				addrs, err := addresses(l)
				up = up && l.Attrs().RawFlags&unix.IFF_RUNNING != 0 && len(addrs) == 3
				for _, a := range addrs {
					up = up && a.Flags&unix.IFA_F_TENTATIVE == 0
				}
				return err
			})
		}
		return up
	})
	return w
}

func (w *world) do(m *topology.Machine, fn func() error) {
	w.t.Helper()
	if err := m.Do(fn); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) eventually(what string, ok func() bool) {
	w.t.Helper()
	polltest.Until(w.t, what, ok)
}

// start starts drover-realserver on the real server.
func (w *world) start(args ...string) *daemontest.Process {
	w.t.Helper()
	return w.startCommand(exec.Command(os.Args[0], append([]string{"--config", w.config}, args...)...))
}

func (w *world) startCommand(cmd *exec.Cmd) *daemontest.Process {
	w.t.Helper()
	cmd.Env = append(os.Environ(), "DROVER_TEST_REALSERVER=1")
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	return daemontest.Start(w.t, cmd, w.web.Start)
}

func logged(p *daemontest.Process, text string) bool { return strings.Contains(p.Log(), text) }

// snapshot returns all addresses and interface settings of the real server.
func (w *world) snapshot() string {
	w.t.Helper()
	var b strings.Builder
	w.do(w.web, func() error {
		links, err := netlink.LinkList()
		if err != nil {
			return err
		}
		for _, l := range links {
			addrs, err := addresses(l)
			if err != nil {
				return err
			}
			for _, a := range addrs {
				fmt.Fprintf(&b, "%s %s scope %d flags %#x label %q preferred %d\n", l.Attrs().Name, a.IPNet, a.Scope, a.Flags, a.Label, a.PreferedLft)
			}
		}
		for _, dir := range []string{"/proc/sys/net/ipv4/conf", "/proc/sys/net/ipv6/conf"} {
			err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
				if err != nil || d.IsDir() {
					return err
				}
				v, err := os.ReadFile(path)
				if err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, unix.EIO) { // stable_secret
					return err
				}
				fmt.Fprintf(&b, "%s=%s", path, v)
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return b.String()
}

func (w *world) same(before string) {
	w.t.Helper()
	after := w.snapshot()
	if before == after {
		return
	}
	old, now := strings.Split(before, "\n"), strings.Split(after, "\n")
	for _, l := range old {
		if !slices.Contains(now, l) {
			w.t.Errorf("missing: %s", l)
		}
	}
	for _, l := range now {
		if !slices.Contains(old, l) {
			w.t.Errorf("added: %s", l)
		}
	}
	if !w.t.Failed() {
		w.t.Error("the order has changed")
	}
}

func addrOf(a netip.Addr) *netlink.Addr {
	return &netlink.Addr{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())}, Flags: unix.IFA_F_NODAD}
}

func (w *world) address(dev string, a netip.Addr, add bool) {
	w.t.Helper()
	w.do(w.web, func() error {
		l, err := netlink.LinkByName(dev)
		if err != nil {
			return err
		}
		if add {
			return netlink.AddrAdd(l, addrOf(a))
		}
		return netlink.AddrDel(l, addrOf(a))
	})
}

func (w *world) has(dev string, a netip.Addr) (found bool) {
	w.t.Helper()
	w.do(w.web, func() error {
		l, err := netlink.LinkByName(dev)
		if errors.As(err, &netlink.LinkNotFoundError{}) {
			return nil
		}
		if err != nil {
			return err
		}
		list, err := addresses(l)
		for _, have := range list {
			found = found || have.IPNet.IP.Equal(a.AsSlice())
		}
		return err
	})
	return found
}

func (w *world) set(name, value string) {
	w.t.Helper()
	w.do(w.web, func() error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) })
}

func (w *world) get(name string) (value string) {
	w.t.Helper()
	w.do(w.web, func() error {
		b, err := os.ReadFile("/proc/sys/net/" + name)
		value = strings.TrimSpace(string(b))
		return err
	})
	return value
}

// on runs fn on a separate thread in the network namespace of m.
func (w *world) on(m *topology.Machine, fn func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		ns, err := netns.GetFromPath(m.Namespaces()["net"])
		if err != nil {
			w.t.Error(err)
			return
		}
		defer ns.Close()
		if err := netns.Set(ns); err != nil {
			w.t.Error(err)
			return
		}
		fn()
	}()
	return done
}

// probe sends ARP probes or neighbour solicitations for the VIP from the client until the returned function is called, which returns the
// number of probes and the claims received.
func (w *world) probe(a netip.Addr, every time.Duration) (stop func() (asked int, claims []string)) {
	ctx, cancel := context.WithCancel(context.Background())
	var claims []string
	var res arp.Result
	done := w.on(w.client, func() {
		p := arp.Prober{Interval: every, Notify: func(mac frame.MAC, kind frame.Kind, after time.Duration) {
			claims = append(claims, fmt.Sprintf("%s by %s after %s", kind, mac, after))
		}}
		var err error
		if res, err = p.Probe(ctx, "eth0", a, time.Hour); err != nil {
			w.t.Error(err)
		}
	})
	return func() (int, []string) {
		cancel()
		<-done
		return res.Asked, claims
	}
}

// asked probes briefly and returns the number of claims.
func (w *world) answers(a netip.Addr) int {
	w.t.Helper()
	stop := w.probe(a, 20*time.Millisecond)
	time.Sleep(200 * time.Millisecond)
	asked, claims := stop()
	if asked == 0 {
		w.t.Error("no probe was sent")
	}
	return len(claims)
}

// reach makes the real server respond to the client from the VIP when the client is not in its neighbour table:
// it then sends an ARP request, which must not have the VIP as its sender.
func (w *world) reach(a netip.Addr) error {
	client := netip.MustParseAddr("10.0.0.2")
	if a.Is6() {
		client = netip.MustParseAddr("fd00::2")
	}
	w.do(w.client, func() error {
		l, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		if err := netlink.NeighSet(&netlink.Neigh{LinkIndex: l.Attrs().Index, IP: a.AsSlice(), HardwareAddr: w.web.MACs[0], State: netlink.NUD_PERMANENT}); err != nil {
			return err
		}
		// Send it to the VIP over this cable, like a director.
		return netlink.RouteReplace(&netlink.Route{LinkIndex: l.Attrs().Index, Dst: addrOf(a).IPNet})
	})
	w.do(w.web, func() error {
		l, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		err = netlink.NeighDel(&netlink.Neigh{LinkIndex: l.Attrs().Index, IP: client.AsSlice()})
		if errors.Is(err, unix.ENOENT) {
			return nil
		}
		return err
	})
	var err error
	<-w.on(w.client, func() {
		var c net.Conn
		if c, err = net.DialTimeout("tcp", netip.AddrPortFrom(a, 9).String(), 3*time.Second); err == nil {
			c.Close()
		}
	})
	return err // on success, the kernel of the real server rejects the connection
}

func TestSilentAtAllTimes(t *testing.T) {
	w := newWorld(t)
	before := w.snapshot()
	stop4, stop6 := w.probe(vips[0], time.Millisecond), w.probe(vips[1], time.Millisecond)
	for round := range 5 {
		p := w.start().Ready()
		for _, a := range vips {
			if err := w.reach(a); !errors.Is(err, unix.ECONNREFUSED) {
				t.Errorf("round %d: connecting to %s: %v, want a rejection by the real server", round, a, err)
			}
		}
		if status := p.Stop(syscall.SIGTERM); status != 0 {
			t.Errorf("exit status %d", status)
		}
		w.same(before)
	}
	for i, stop := range []func() (int, []string){stop4, stop6} {
		asked, claims := stop()
		t.Logf("%s: %d questions", vips[i], asked)
		if asked < 100 || len(claims) > 0 {
			t.Errorf("%s: %d probes were answered %d times: %q", vips[i], asked, len(claims), claims)
		}
	}

	// Verify that this test detects a response: add the VIP manually, without the agent.
	w.address("lo", vips[0], true)
	if w.answers(vips[0]) == 0 {
		t.Error("a host with the VIP on lo but without the settings did not respond")
	}
	stop := w.probe(vips[0], time.Hour)
	time.Sleep(200 * time.Millisecond) // the probe adds the client to the host's neighbour table; reach removes it
	_ = w.reach(vips[0])
	if _, claims := stop(); !slices.ContainsFunc(claims, func(s string) bool { return strings.HasPrefix(s, "question by") }) {
		t.Errorf("a host without the settings did not use the VIP as sender of its ARP requests: %q", claims)
	}
}

func TestRestoresExactly(t *testing.T) {
	w := newWorld(t)
	// Unusual values, and an existing VIP with other attributes than the agent's.
	w.set("ipv4/conf/all/arp_ignore", "2")
	w.set("ipv4/conf/all/arp_announce", "1")
	w.set("ipv4/conf/eth0/arp_announce", "1")
	w.address("lo", vips[0], true)
	before := w.snapshot()
	p := w.start().Ready()
	if w.get("ipv4/conf/all/arp_ignore") != "2" || w.get("ipv4/conf/all/arp_announce") != "2" || !w.has("lo", vips[1]) {
		t.Errorf("arp_ignore %s, arp_announce %s", w.get("ipv4/conf/all/arp_ignore"), w.get("ipv4/conf/all/arp_announce"))
	}
	if status := p.Stop(syscall.SIGINT); status != 0 {
		t.Errorf("exit status %d", status)
	}
	w.same(before)

	// A value set by another program meanwhile is kept.
	p = w.start().Ready()
	w.set("ipv4/conf/all/arp_ignore", "3")
	p.Stop(syscall.SIGTERM)
	if v := w.get("ipv4/conf/all/arp_ignore"); v != "3" || !logged(p, "kernel setting not restored") {
		t.Errorf("arp_ignore is %s", v)
	}
}

// An agent is killed at a random moment, and its successor is stopped: all original settings are restored.
func TestKilledAndRestarted(t *testing.T) {
	w := newWorld(t)
	before := w.snapshot()
	stop := w.probe(vips[0], time.Millisecond)
	for round := range 8 {
		p := w.start()
		// The delays range from before the first write to long after the last.
		time.Sleep(time.Duration(round*round) * 4 * time.Millisecond)
		p.Stop(syscall.SIGKILL)
	}
	w.start().Ready().Stop(syscall.SIGKILL)
	if !w.has("lo", vips[0]) || w.get("ipv4/conf/all/arp_ignore") != "1" {
		t.Error("the VIP does not serve after the agent was killed")
	}
	p := w.start().Ready()
	if status := p.Stop(syscall.SIGTERM); status != 0 {
		t.Errorf("exit status %d", status)
	}
	if logged(p, "VIP bound") || logged(p, "kernel setting applied") {
		t.Error("the successor repeated completed changes")
	}
	w.same(before)
	if asked, claims := stop(); len(claims) > 0 {
		t.Errorf("%d probes were answered: %q", asked, claims)
	}
}

func TestRepairs(t *testing.T) {
	w := newWorld(t)
	before := w.snapshot()
	filetest.Write(t, w.config, "vips: [10.0.0.100, 'fd00::100']\ncheck_interval: 1h\n") // so that only kernel notifications trigger repairs
	p := w.start().Ready()
	for _, s := range []struct{ name, broken, want string }{{"ipv4/conf/all/arp_ignore", "0", "1"}, {"ipv4/conf/all/arp_announce", "0", "2"}} {
		start := time.Now()
		w.set(s.name, s.broken)
		w.eventually(s.name+" is repaired", func() bool { return w.get(s.name) == s.want })
		t.Logf("%s was repaired within %s", s.name, time.Since(start))
	}
	for _, a := range vips {
		start := time.Now()
		w.address("lo", a, false)
		w.eventually(a.String()+" is put back", func() bool { return w.has("lo", a) })
		t.Logf("%s was put back within %s", a, time.Since(start))
	}
	// If the VIP is added to eth0, the host responds for it: the agent removes its own, and logs the reason.
	for _, a := range vips {
		w.address("eth0", a, true)
		w.eventually(a.String()+" is off lo", func() bool { return !w.has("lo", a) })
		w.eventually(a.String()+": the log names the interface", func() bool {
			return logged(p, fmt.Sprintf("level=WARN msg=\"VIP is also on another interface, where this host answers for it\" address=%s interface=eth0", a))
		})
		if w.answers(a) == 0 {
			t.Errorf("%s: the host does not respond, so the test proves nothing", a)
		}
		w.address("eth0", a, false)
		w.eventually(a.String()+" is back on lo", func() bool { return w.has("lo", a) })
		w.eventually(a.String()+" is silent again", func() bool { return logged(p, fmt.Sprintf("msg=\"VIP bound\" address=%s", a)) })
		if n := w.answers(a); n != 0 {
			t.Errorf("%s: answered %d times", a, n)
		}
		p.ResetLog()
	}
	if status := p.Stop(syscall.SIGTERM); status != 0 {
		t.Errorf("exit status %d", status)
	}
	w.same(before)
}

// The proof finds causes that neither settings nor addresses show, such as a proxy neighbour entry.
func TestProofFindsHiddenProblems(t *testing.T) {
	w := newWorld(t)
	w.set("ipv6/conf/all/forwarding", "1")
	w.set("ipv6/conf/eth0/proxy_ndp", "1")
	proxy := func(add bool) {
		w.do(w.web, func() error {
			l, err := netlink.LinkByName("eth0")
			if err != nil {
				return err
			}
			n := &netlink.Neigh{LinkIndex: l.Attrs().Index, Family: unix.AF_INET6, IP: vips[1].AsSlice(), Flags: netlink.NTF_PROXY}
			if add {
				return netlink.NeighAdd(n)
			}
			return netlink.NeighDel(n)
		})
	}
	proxy(true)
	p := w.start()
	w.eventually("the proof fails", func() bool {
		return logged(p, "level=ERROR msg=\"VIP will be removed: this host would answer for it\" address=fd00::100")
	})
	w.eventually("the VIP is off", func() bool { return !w.has("lo", vips[1]) })
	if !w.has("lo", vips[0]) {
		t.Error("the other VIP is affected")
	}
	proxy(false)
	w.eventually("the VIP is bound again", func() bool { return logged(p, "level=INFO msg=\"VIP silent\" address=fd00::100") })
	if !w.has("lo", vips[1]) || w.answers(vips[1]) != 0 {
		t.Error("the VIP is not bound, or answered for")
	}
	p.Stop(syscall.SIGTERM)
}

func TestReload(t *testing.T) {
	w := newWorld(t)
	before := w.snapshot()
	p := w.start().Ready()
	third := netip.MustParseAddr("10.0.0.103")

	filetest.Replace(t, w.config, "vips: [10.0.0.103, 'fd00::100']\n")
	w.eventually("the changed file is in force", func() bool { return w.has("lo", third) && !w.has("lo", vips[0]) })

	filetest.Write(t, w.config, "vips: [10.0.0.103]\ndevcie: lo\n")
	w.eventually("the invalid file is rejected", func() bool { return logged(p, "realserver.yaml:2:1: unknown field \\\"devcie\\\"") })
	p.Signal(syscall.SIGHUP)
	w.eventually("the invalid file is rejected again", func() bool { return logged(p, "why=SIGHUP") })
	if !w.has("lo", third) || !w.has("lo", vips[1]) {
		t.Error("an invalid file has changed the host")
	}
	filetest.Write(t, w.config, both)
	w.eventually("the first file is in force again", func() bool { return w.has("lo", vips[0]) && !w.has("lo", third) })
	if status := p.Stop(syscall.SIGTERM); status != 0 {
		t.Errorf("exit status %d", status)
	}
	w.same(before)
}

func TestDummyInterface(t *testing.T) {
	w := newWorld(t)
	if err := w.web.Do(func() error {
		d := &netlink.Dummy{LinkAttrs: netlink.LinkAttrs{Name: "try"}}
		if err := netlink.LinkAdd(d); err != nil {
			return err
		}
		return netlink.LinkDel(d)
	}); err != nil {
		if inLab() {
			t.Fatal(err)
		}
		t.Skipf("no dummy interfaces on this kernel: %v", err)
	}
	before := w.snapshot()
	filetest.Write(t, w.config, both+"device: dummy\n")
	stop := w.probe(vips[0], time.Millisecond)
	p := w.start().Ready()
	for _, a := range vips {
		if err := w.reach(a); !errors.Is(err, unix.ECONNREFUSED) {
			t.Errorf("connecting to %s: %v, want a rejection by the real server", a, err)
		}
	}
	w.do(w.web, func() error {
		l, err := netlink.LinkByName("drover")
		if err != nil {
			return err
		}
		if addrs, err := addresses(l); err != nil || len(addrs) != len(vips) {
			t.Errorf("the dummy interface has %v, %v", addrs, err)
		}
		return netlink.LinkDel(l)
	})
	w.eventually("the interface and the VIPs are back", func() bool { return w.has("drover", vips[0]) && w.has("drover", vips[1]) })
	p.Stop(syscall.SIGKILL)
	p = w.start().Ready()
	if status := p.Stop(syscall.SIGTERM); status != 0 {
		t.Errorf("exit status %d", status)
	}
	w.same(before)
	if asked, claims := stop(); len(claims) > 0 {
		t.Errorf("%d probes were answered: %q", asked, claims)
	}
}

func TestKeepAndAdopt(t *testing.T) {
	w := newWorld(t)
	before := w.snapshot()
	filetest.Write(t, w.config, both+"on_stop: keep\n")
	if status := w.start().Ready().Stop(syscall.SIGTERM); status != 0 || !w.has("lo", vips[0]) {
		t.Errorf("exit status %d, or the VIP was removed", status)
	}
	if n := w.answers(vips[0]); n != 0 {
		t.Errorf("answered %d times", n)
	}
	filetest.Write(t, w.config, both)
	w.start().Ready().Stop(syscall.SIGTERM)
	w.same(before)
}

func TestSecondAgentInNamespace(t *testing.T) {
	w := newWorld(t)
	p := w.start().Ready()
	second := w.start()
	if second.Wait() != 1 || !logged(second, fmt.Sprintf("already running: process %d holds", p.Cmd.Process.Pid)) {
		t.Errorf("status %d, log %q", second.ProcessState.ExitCode(), second.Log())
	}
	if !w.has("lo", vips[0]) {
		t.Error("the second agent has affected the first")
	}
	p.Stop(syscall.SIGTERM)
}

func TestMissingPrivileges(t *testing.T) {
	w := newWorld(t)
	before := w.snapshot()
	p := w.startAs(65534)
	w.eventually("it reports the missing privilege", func() bool { return logged(p, "needs root or CAP_NET_ADMIN") })
	if len(p.Notifications("READY=1")) > 0 {
		t.Error("ready")
	}
	p.Stop(syscall.SIGTERM)
	w.same(before)
}

// startAs starts the agent as another user.
func (w *world) startAs(uid uint32) *daemontest.Process {
	w.t.Helper()
	self, err := os.Executable()
	if err != nil {
		w.t.Fatal(err)
	}
	dir, err := os.MkdirTemp("/tmp", "drover-test-")
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { os.RemoveAll(dir) })
	program := filepath.Join(dir, "agent")
	b, err := os.ReadFile(self)
	if err == nil {
		err = errors.Join(os.WriteFile(program, b, 0o755), os.Chmod(dir, 0o777))
	}
	if err != nil {
		w.t.Fatal(err)
	}
	filetest.Write(w.t, filepath.Join(dir, "c.yaml"), both)
	filetest.Chmod(w.t, filepath.Join(dir, "c.yaml"), 0o644)
	cmd := exec.Command(program, "--config", filepath.Join(dir, "c.yaml"), "--state", filepath.Join(dir, "run/state.json"))
	cmd.Dir = dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	return w.startCommand(cmd)
}

// The target is 20 MiB with everything loaded. An idle agent uses almost no CPU time.
func TestMemoryAndCPUTime(t *testing.T) {
	if !inLab() {
		t.Skip("measured in the lab, where the test is not built with the race detector")
	}
	w := newWorld(t)
	program, err := filepath.Abs("../../build/drover-realserver") // the test binary is larger
	if err != nil {
		t.Fatal(err)
	}
	p := w.startCommand(exec.Command(program, "--config", w.config)).Ready()
	number := func(file, pattern string) int {
		m := regexp.MustCompile(pattern).FindStringSubmatch(filetest.Read(t, fmt.Sprintf("/proc/%d/%s", p.Cmd.Process.Pid, file)))
		if m == nil {
			t.Fatalf("%s has no %s", file, pattern)
		}
		n, err := strconv.Atoi(m[1])
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	const cpu = `\) \S(?: \S+){10} (\d+)` // utime in ticks of 10 ms, proc(5)
	before := number("stat", cpu)
	time.Sleep(5 * time.Second)
	used := number("stat", cpu) - before
	rss := number("status", `VmRSS:\s+(\d+) kB`)
	t.Logf("resident memory %d KiB, %d ms of processor time in 5 s", rss, used*10)
	if rss > 20<<10 {
		t.Errorf("resident memory is %d KiB, must be at most %d", rss, 20<<10)
	}
	p.Stop(syscall.SIGTERM)
}

// addresses returns the addresses of an interface.
func addresses(l netlink.Link) ([]netlink.Addr, error) {
	return dump.All(func() ([]netlink.Addr, error) { return netlink.AddrList(l, netlink.FAMILY_ALL) })
}

// drover-drain.service sends SIGUSR1 when the host shuts down.
func TestShutdownKeepsVIPs(t *testing.T) {
	w := newWorld(t)
	p := w.start().Ready()
	undrained := func() bool {
		_, err := os.Stat(fmt.Sprintf("/proc/%d/root/run/drover/realserver.undrained", p.Process.Pid))
		return err == nil
	}
	w.eventually("the agent expects the signal", undrained)
	p.Signal(syscall.SIGUSR1)
	w.eventually("the agent has drained", func() bool { return !undrained() })
	if status := p.Stop(syscall.SIGTERM); status != 0 || !w.has("lo", vips[0]) || w.get("ipv4/conf/all/arp_ignore") != "1" {
		t.Errorf("exit status %d, and the host has\n%s", status, w.snapshot())
	}
}
