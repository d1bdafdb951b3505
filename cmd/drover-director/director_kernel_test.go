//go:build kernel

package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/ipvs"
)

// The main thread never ends (mexit in Go's runtime/proc.go), and would keep the namespace of a test that ran on it, with its
// IPVS table, until the end of all tests.
func init() { runtime.LockOSThread() }

func TestMain(m *testing.M) {
	for _, module := range []string{"ip_vs", "veth", "bridge", "nlmon", "ipv6"} {
		if out, err := exec.Command("modprobe", module).CombinedOutput(); err != nil {
			panic("modprobe " + module + ": " + string(out))
		}
	}
	os.Exit(m.Run())
}

// host is a network namespace for a director. It has eth0 with 192.0.2.2/24, connected to a
// client with 192.0.2.1/24 in a namespace of its own.
type host struct {
	t      *testing.T
	ns     netns.NsHandle
	client netns.NsHandle
	dir    string
	config string
	socket string
	k      *kernel.Kernel // another program's access to the table
	tap    *tap
}

// newHost leaves the calling thread in the director's namespace.
func newHost(t *testing.T) *host {
	t.Helper()
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	h := &host{t: t, dir: t.TempDir()}
	h.config, h.socket = filepath.Join(h.dir, "d.yaml"), filepath.Join(h.dir, "d.sock")
	var err error
	h.client, err = netns.New()
	check(err)
	t.Cleanup(func() { h.client.Close() })
	up := func(name, addr string) {
		t.Helper()
		l, err := netlink.LinkByName(name)
		check(err)
		if addr != "" {
			a, err := netlink.ParseAddr(addr)
			check(err)
			check(netlink.AddrAdd(l, a))
		}
		check(netlink.LinkSetUp(l))
	}
	h.ns, err = netns.New()
	check(err)
	t.Cleanup(func() { h.ns.Close() })
	check(netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "peer0", PeerNamespace: netlink.NsFd(h.client)}))
	up("lo", "")
	up("eth0", "192.0.2.2/24")
	check(netns.Set(h.client))
	up("peer0", "192.0.2.1/24")
	check(netns.Set(h.ns))
	h.k, err = kernel.Open(context.Background(), nil)
	check(err)
	t.Cleanup(func() { h.k.Close() })
	h.tap = newTap(t)
	return h
}

// tap counts the commands that reach the kernel's IPVS from any process: an interface of type nlmon shows every
// netlink message of the namespace.
type tap struct {
	t      *testing.T
	fd     int
	family uint16

	writes   int
	removals int // of services and real servers, since the beginning
}

func newTap(t *testing.T) *tap {
	t.Helper()
	if err := netlink.LinkAdd(&netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Name: "nlmon0"}, LinkType: "nlmon"}); err != nil {
		t.Fatal(err)
	}
	l, err := netlink.LinkByName("nlmon0")
	if err != nil {
		t.Fatal(err)
	}
	if err := netlink.LinkSetUp(l); err != nil {
		t.Fatal(err)
	}
	f, err := netlink.GenlFamilyGet("IPVS")
	if err != nil {
		t.Fatal(err)
	}
	const all = unix.ETH_P_ALL<<8&0xff00 | unix.ETH_P_ALL>>8 // network byte order
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, all)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(fd) })
	if err := errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 128<<20),
		unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: 100_000}),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: l.Attrs().Index}),
	); err != nil {
		t.Fatal(err)
	}
	return &tap{t: t, fd: fd, family: f.ID}
}

// count returns how many commands that change the table have been seen since the last call.
func (p *tap) count() int {
	p.t.Helper()
	// enum of include/uapi/linux/ip_vs.h: the GET commands change nothing.
	const getService, getDest, getDaemon, getConfig, getInfo = 4, 8, 11, 13, 15
	const delService, delDest, flush = 3, 7, 17
	b := make([]byte, 1<<20)
	for {
		n, from, err := unix.Recvfrom(p.fd, b, unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) {
			break
		}
		if err != nil {
			p.t.Fatal(err)
		}
		protocol := from.(*unix.SockaddrLinklayer).Protocol
		if protocol>>8|protocol<<8 != unix.NETLINK_GENERIC {
			continue
		}
		for m := b[:n]; len(m) >= 20; {
			size := int(binary.NativeEndian.Uint32(m))
			if size < 16 || size > len(m) {
				break
			}
			typ, flags := binary.NativeEndian.Uint16(m[4:]), binary.NativeEndian.Uint16(m[6:])
			if typ == p.family && flags&unix.NLM_F_REQUEST != 0 && !slices.Contains([]byte{getService, getDest, getDaemon, getConfig, getInfo}, m[16]) {
				p.writes++
				if slices.Contains([]byte{delService, delDest, flush}, m[16]) {
					p.removals++
				}
			}
			m = m[min((size+3)&^3, len(m)):]
		}
	}
	if st, err := unix.GetsockoptTpacketStats(p.fd, unix.SOL_PACKET, unix.PACKET_STATISTICS); err != nil || st.Drops != 0 {
		p.t.Fatalf("the tap lost messages: %+v, %v", st, err)
	}
	n := p.writes
	p.writes = 0
	return n
}

// write writes the configuration, and adds the socket of this host to its director mapping.
func (h *host) write(text string) {
	h.t.Helper()
	filetest.Write(h.t, h.config, strings.Replace(text, "director: {", "director: {socket: "+h.socket+", ", 1))
}

// want returns the table that the configuration specifies.
func (h *host) want() plan.State {
	h.t.Helper()
	f, err := spec.Load(h.config)
	if err != nil {
		h.t.Fatal(err)
	}
	return plan.Want(&f.Spec)
}

func (h *host) services() []ipvs.ServiceEntry {
	h.t.Helper()
	s, err := h.k.Services(context.Background())
	if err != nil {
		h.t.Fatal(err)
	}
	return s
}

// difference returns the changes that would make the table equal to the configuration plus the unmanaged services.
func (h *host) difference(unmanaged ...plan.Service) string {
	h.t.Helper()
	want := plan.NewState(append(h.want().Services, unmanaged...))
	return plan.Diff(want, plan.StateOf(h.services()), plan.Owner(spec.OwnAll, nil)).String()
}

// lifetime returns the lifetime of a VIP on eth0; ok is false if eth0 does not have it.
func (h *host) lifetime(addr string) (life time.Duration, ok bool) {
	h.t.Helper()
	var list []kernel.Address
	var err error
	polltest.Until(h.t, "the kernel lists the addresses", func() bool { // a busy guest can stall for longer than the limit of one call
		list, err = h.k.Addresses(context.Background())
		return !errors.Is(err, context.DeadlineExceeded)
	})
	if err != nil {
		h.t.Fatal(err)
	}
	for _, a := range list {
		if a.Prefix.Addr().String() == addr {
			return a.Lifetime, true
		}
	}
	return 0, false
}

func (h *host) hand(cs ...ipvs.Command) {
	h.t.Helper()
	for _, err := range h.k.Apply(context.Background(), cs) {
		if err != nil {
			h.t.Fatal(err)
		}
	}
}

func (h *host) eventually(what string, within time.Duration, ok func() bool) {
	h.t.Helper()
	for end := time.Now().Add(within); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			h.t.Fatalf("not within %s: %s", within, what)
		}
	}
}

// start runs drover-director in the host's namespace.
func (h *host) start(args ...string) *daemontest.Process {
	h.t.Helper()
	return h.startAs(nil, args...)
}

func (h *host) startAs(wrap []string, args ...string) *daemontest.Process {
	h.t.Helper()
	argv := append(slices.Clone(wrap), os.Args[0], "--config", h.config, "--state-dir", h.dir+"/state")
	argv = append(argv, args...)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "DROVER_TEST_DIRECTOR=1", "WATCHDOG_USEC=2000000")
	return daemontest.Start(h.t, cmd, (*exec.Cmd).Start) // child processes of this thread run in its namespace
}

// get sends a request to the status socket.
func (h *host) get(path string) []byte {
	h.t.Helper()
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", h.socket)
	}}}
	resp, err := client.Get("http://director" + path)
	if err != nil {
		h.t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != 200 {
		h.t.Fatalf("%s, %v: %s", resp.Status, err, b)
	}
	return b
}

type status struct {
	Healthy bool
	Summary string
	File    struct{ Rejected string }
	VIPs    []struct{ Address, Interface, State string }
	Writes  struct{ Messages int }
	Errors  []struct{ Error string }
	Pending struct{ Ops []any }
	Want    []struct{ Service string }
	Have    []struct{ Service string }
	Sysctls []struct{ Key, Value, Reason string }
}

func (h *host) status() (st status) {
	h.t.Helper()
	if err := json.Unmarshal(h.get("/v1/status"), &st); err != nil {
		h.t.Fatal(err)
	}
	return st
}

func (h *host) sysctl(key string) string {
	h.t.Helper()
	return strings.TrimSpace(filetest.Read(h.t, "/proc/thread-self/root/proc/sys/"+strings.ReplaceAll(key, ".", "/")))
}

const small = `
director: {interface: eth0, reconcile_interval: 500ms, vip_lifetime: 2s}
vips: [192.0.2.10]
services:
- {address: 192.0.2.10, port: 80, scheduler: rr, real_servers: [{address: 192.0.2.11, weight: 5}, {address: 192.0.2.12, weight: 5}]}
- {address: 192.0.2.10, port: 443, scheduler: mh, scheduler_flags: [mh-fallback], real_servers: [192.0.2.11, 192.0.2.12]}
`

var (
	vip    = netip.MustParseAddr("192.0.2.10")
	webKey = ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: vip, Port: 80}

	unmanaged = plan.Service{
		Service: ipvs.Service{Key: ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: netip.MustParseAddr("198.51.100.1"), Port: 25}, Scheduler: "rr", Netmask: 32},
		Servers: []ipvs.Destination{{DestKey: ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.99"), Port: 25}, Forward: ipvs.DirectRoute, Weight: 1}},
	}
	addUnmanaged = []ipvs.Command{ipvs.NewService(unmanaged.Service), ipvs.NewDest(unmanaged.Key, unmanaged.Servers[0])}
)

// large is a specification that takes long enough to apply for a kill to interrupt it. The VIP's lifetime outlasts several consecutive starts
// that are killed before they renew it, even on a slow machine.
func large(services int, weight int) string {
	var b strings.Builder
	b.WriteString("director: {interface: eth0, vip_lifetime: 10m}\nvips: [192.0.2.10]\nservices:\n")
	for i := range services {
		scheduler := [...]string{"wlc", "rr", "mh, scheduler_flags: [mh-fallback]"}[i%3]
		fmt.Fprintf(&b, "- {address: 192.0.2.10, port: %d, scheduler: %s, real_servers: [", 1000+i, scheduler)
		for j := range 8 {
			fmt.Fprintf(&b, "{address: 10.1.%d.%d, weight: %d}, ", i%200, j+1, weight)
		}
		b.WriteString("]}\n")
	}
	return b.String()
}

// Without IPVS in the kernel, the director logs one clear line and adds no VIP.
func TestNoIPVS(t *testing.T) {
	h := newHost(t)
	removeIPVS(h)
	h.write(small)
	p := h.startAs(withoutModprobe(t))
	if code := p.Wait(); code != exitFailed || !strings.Contains(p.Log(), "ip_vs") || strings.Count(p.Log(), "\n") != 1 {
		t.Errorf("exit status %d:\n%s", code, p.Log())
	}
	t.Log(strings.TrimSpace(p.Log()))
	time.Sleep(100 * time.Millisecond)
	list, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range list {
		if a.IP.Equal(net.IP(vip.AsSlice())) {
			t.Error("the VIP was added")
		}
	}
}

// unload removes all modules of IPVS.
func unload(t *testing.T) {
	t.Helper()
	var loaded string
	// The namespace of an earlier test holds the modules until its last socket is gone. One without a peer takes up to 100 s to close.
	for end := time.Now().Add(3 * time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		loaded = filetest.Read(t, "/proc/modules")
		if !strings.Contains(loaded, "ip_vs") {
			return
		}
		for line := range strings.Lines(loaded) {
			if name, _, _ := strings.Cut(line, " "); strings.HasPrefix(name, "ip_vs") {
				_ = unix.DeleteModule(name, unix.O_NONBLOCK) // modules that are still in use are removed in the next round
			}
		}
	}
	t.Fatalf("the modules of IPVS cannot be unloaded:\n%s", loaded)
}

var (
	kills = flag.Int("kills", 8, "how often the director is killed at a random moment")
	oneIn = flag.Int("one-in", 4, "start the director with each n-th bad file")
)

// A director is killed at random moments and restarted: the table ends up correct, correct entries are not written again, the
// unmanaged service is unchanged, and the VIP stays.
//
//test:long
//test:soak-host-kernel -kills 40 -one-in 1
func TestKilledAtRandomMoments(t *testing.T) {
	h := newHost(t)
	h.hand(addUnmanaged...)
	h.write(large(300, 1))
	h.tap.count()
	h.start().Ready().Kill()
	if n, want := h.tap.count(), 300+300*8+100; n != want { // 100 services with mh get their scheduler last
		t.Errorf("%d writes at the first start, want %d", n, want)
	}
	h.k.Changes()

	specs := []string{large(300, 1), large(300, 2), large(200, 1), large(300, 1)}
	unchanged, midway := 0, 0
	for round := range *kills {
		if round%2 == 1 { // otherwise nothing has changed, and the table is correct after every fourth start, however slow the machine is
			h.write(specs[rand.IntN(len(specs))])
		}
		equal := h.difference(unmanaged) == ""
		before := h.difference(unmanaged)
		h.tap.count()
		p := h.start()
		if round%4 == 3 {
			p.Ready()
		} else {
			time.Sleep(time.Duration(rand.IntN(1200)) * time.Millisecond)
		}
		p.Kill()
		n := h.tap.count()
		after := h.difference(unmanaged)
		switch {
		case equal:
			unchanged++
			if n != 0 {
				t.Errorf("round %d: %d writes to a correct table", round, n)
			}
		case after != "" && after != before:
			midway++
		}
		if equal && after != "" {
			t.Errorf("round %d: a correct table became wrong:\n%s", round, after)
		}
	}
	h.start().Ready()
	if d := h.difference(unmanaged); d != "" {
		t.Errorf("the final table is wrong:\n%s", d)
	}
	if st := h.status(); !st.Healthy {
		t.Errorf("status: %+v", st)
	}
	if c := h.k.Changes(); c.Lost || len(c.Removed) != 0 {
		t.Errorf("the VIP was removed in between: %+v", c)
	}
	t.Logf("%d of %d starts found a table that was right, %d were killed half way", unchanged, *kills, midway)
	if unchanged < *kills/8 {
		t.Error("too few starts found a correct table")
	}
}

// The kernel's counters of a service restart from 0 if it is recreated. They prove, independently of any
// count of writes, that a restart did not touch services and servers.
func TestCountersSurviveRestarts(t *testing.T) {
	h := newHost(t)
	h.write(strings.Replace(small, "interface: eth0", "interface: eth0, on_stop: keep", 1))
	p := h.start().Ready()
	syns := func(n int) {
		t.Helper()
		if err := netns.Set(h.client); err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := netns.Set(h.ns); err != nil {
				t.Fatal(err)
			}
		}()
		for range n {
			// No real server responds; the test only needs the director's connection counter. The socket is
			// created by this thread, and therefore in the client's namespace.
			fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
			if err != nil {
				t.Fatal(err)
			}
			if err := unix.Connect(fd, &unix.SockaddrInet4{Port: 80, Addr: vip.As4()}); !errors.Is(err, unix.EINPROGRESS) {
				t.Fatalf("connect: %v", err)
			}
			defer unix.Close(fd)
		}
	}
	counters := func() (all uint64, each []uint64) {
		for _, s := range h.services() {
			if s.Key == webKey {
				all = s.Stats.Connections
				for _, d := range s.Destinations {
					each = append(each, d.Stats.Connections)
				}
			}
		}
		return all, each
	}
	syns(6)
	h.eventually("six connections are counted", 20*time.Second, func() bool { n, _ := counters(); return n >= 6 })
	all, each := counters()
	for _, end := range []struct {
		name string
		end  func(*daemontest.Process)
	}{
		{"killed", (*daemontest.Process).Kill},
		{"killed again", (*daemontest.Process).Kill},
		{"stopped under keep", func(p *daemontest.Process) { p.Signal(syscall.SIGTERM); p.Wait() }},
	} {
		end.end(p)
		h.tap.count()
		p = h.start().Ready()
		if n := h.tap.count(); n != 0 {
			t.Errorf("%s: %d writes", end.name, n)
		}
		if n := h.status().Writes.Messages; n != 0 {
			t.Errorf("%s: %d writes by its own count", end.name, n)
		}
		if a, e := counters(); a != all || !slices.Equal(e, each) {
			t.Errorf("%s: counters %d %v, were %d %v", end.name, a, e, all, each)
		}
	}
	p.Signal(syscall.SIGHUP)
	h.eventually("reloaded", 20*time.Second, func() bool { return strings.Contains(p.Log(), "why=SIGHUP") })
	syns(2)
	h.eventually("the counters keep increasing", 20*time.Second, func() bool { n, _ := counters(); return n >= all+2 })
}

func TestKilledAndNotRestarted(t *testing.T) {
	h := newHost(t)
	h.write(small)
	p := h.start().Ready()
	time.Sleep(3 * time.Second)
	if life, ok := h.lifetime("192.0.2.10"); !ok || life == kernel.Forever || life > 2*time.Second {
		t.Fatalf("VIP: %s, %t\n%s", life, ok, p.Log())
	}
	p.Kill()
	begin := time.Now()
	h.eventually("the VIP leaves", 20*time.Second, func() bool { _, ok := h.lifetime("192.0.2.10"); return !ok })
	t.Logf("the VIP left %s after SIGKILL, lifetime 2s", time.Since(begin).Round(10*time.Millisecond))
	if d := h.difference(); d != "" {
		t.Errorf("the table changed:\n%s", d)
	}
}

// A suspended process loses the VIP, and adds it again when it resumes.
func TestSuspended(t *testing.T) {
	h := newHost(t)
	h.write(small)
	p := h.start().Ready()
	p.Signal(syscall.SIGSTOP)
	h.eventually("the VIP leaves", 20*time.Second, func() bool { _, ok := h.lifetime("192.0.2.10"); return !ok })
	p.Signal(syscall.SIGCONT)
	h.eventually("the VIP is back", 20*time.Second, func() bool { _, ok := h.lifetime("192.0.2.10"); return ok })
	h.eventually("it is reported", 20*time.Second, func() bool {
		return strings.Contains(p.Log(), "VIP has expired on the interface")
	})
}

func TestReload(t *testing.T) {
	h := newHost(t)
	h.write(small)
	p := h.start().Ready()
	h.tap.count()
	logged := func(s string) int { return strings.Count(p.Log(), s) }

	// One changed weight: one message.
	h.write(strings.Replace(small, "weight: 5", "weight: 6", 1))
	h.eventually("the weight changes", 20*time.Second, func() bool { return h.difference() == "" })
	if n := h.tap.count(); n != 1 {
		t.Errorf("%d writes", n)
	}
	// Unchanged, by rename and by signal: nothing.
	h.write(strings.Replace(small, "weight: 5", "weight: 6", 1))
	h.eventually("reload", 20*time.Second, func() bool { return logged("the file changed") == 2 })
	p.Signal(syscall.SIGHUP)
	h.eventually("reload", 20*time.Second, func() bool { return logged("why=SIGHUP") == 1 })
	h.status()
	if n := h.tap.count(); n != 0 {
		t.Errorf("%d writes", n)
	}

	// After each invalid file, the old specification stays in force, and the error is reported.
	good := filetest.Read(t, h.config)
	before := p.Log()
	for i, bad := range files(t, "bad") {
		filetest.Replace(t, h.config, filetest.Read(t, bad))
		p.Signal(syscall.SIGHUP)
		h.eventually(bad+" is refused", 5*time.Second, func() bool { return logged("configuration rejected") > i })
	}
	if !strings.HasPrefix(h.status().File.Rejected, h.config+":") {
		t.Errorf("status: %q", h.status().File.Rejected)
	}
	filetest.Write(t, h.config, good)
	h.eventually("the good file is taken", 20*time.Second, func() bool { return h.status().File.Rejected == "" })
	if d, n := h.difference(), h.tap.count(); d != "" || n != 0 {
		t.Errorf("%d writes, table:\n%s\nlog:\n%s", n, d, strings.TrimPrefix(p.Log(), before))
	}
}

//test:soak-host-kernel -kills 40 -one-in 1
func TestBadFileAtStart(t *testing.T) {
	h := newHost(t)
	h.hand(addUnmanaged...)
	list := files(t, "bad")
	h.tap.count()
	// The selection differs from run to run. The unit tests read all of them.
	begun := 0
	for i := rand.IntN(*oneIn); i < len(list); i += *oneIn {
		bad := list[i]
		begun++
		filetest.Write(t, h.config, filetest.Read(t, bad))
		p := h.start()
		if code := p.Wait(); code != exitUsage || !strings.Contains(p.Log(), h.config+":") {
			t.Errorf("%s: exit status %d:\n%s", bad, code, p.Log())
		}
	}
	if n := h.tap.count(); n != 0 {
		t.Errorf("%d writes", n)
	}
	if _, ok := h.lifetime("192.0.2.10"); ok {
		t.Error("the VIP was added")
	}
	if _, err := os.Stat(h.dir + "/state"); err == nil {
		t.Error("the state directory was created")
	}
	t.Logf("started with %d of %d bad files", begun, len(list))
}

func TestStop(t *testing.T) {
	const expire = "net.ipv4.vs.expire_nodest_conn"
	for _, tc := range []struct {
		onStop string
		signal os.Signal
	}{{"release", syscall.SIGTERM}, {"release", os.Interrupt}, {"keep", syscall.SIGTERM}} {
		t.Run(fmt.Sprint(tc.onStop, " ", tc.signal), func(t *testing.T) {
			h := newHost(t)
			h.hand(addUnmanaged...)
			h.write(strings.Replace(small, "interface: eth0", "interface: eth0, on_stop: "+tc.onStop, 1))
			if got := h.sysctl(expire); got != "0" {
				t.Fatalf("%s=%s", expire, got)
			}
			p := h.start().Ready()
			if got := h.sysctl(expire); got != "1" {
				t.Errorf("%s=%s", expire, got)
			}
			p.Signal(tc.signal)
			if code := p.Wait(); code != 0 {
				t.Errorf("exit status %d:\n%s", code, p.Log())
			}
			if len(p.Notifications("STOPPING=1")) != 1 {
				t.Errorf("notifications: %q", p.Notifications(""))
			}
			h.eventually("the watchdog leaves time for the last role hook", 20*time.Second, func() bool {
				_, rest, extended := strings.Cut(strings.Join(p.Notifications(""), "\n"), "EXTEND_TIMEOUT_USEC=")
				return extended && !strings.Contains(rest, "WATCHDOG=1")
			})
			life, there := h.lifetime("192.0.2.10")
			if tc.onStop == "keep" {
				if d := h.difference(unmanaged); d != "" || !there || life != kernel.Forever || h.sysctl(expire) != "1" {
					t.Errorf("not kept: VIP %t %s, %s=%s, table:\n%s", there, life, expire, h.sysctl(expire), d)
				}
				return
			}
			if n := len(h.services()); n != 1 || there || h.sysctl(expire) != "0" {
				t.Errorf("not released: %d services, VIP %t, %s=%s", n, there, expire, h.sysctl(expire))
			}
			left, err := os.ReadDir(h.dir + "/state")
			if err != nil || len(left) != 1 || left[0].Name() != "director.lock" {
				t.Errorf("state left: %v, %v", left, err)
			}
			if _, err := os.Lstat(h.socket); err == nil {
				t.Error("the socket was not removed")
			}
		})
	}
}

func TestSecondSignal(t *testing.T) {
	h := newHost(t)
	h.write(small)
	p := h.start().Ready()
	p.Signal(syscall.SIGSTOP) // so that both signals are pending before it can act
	p.Signal(syscall.SIGTERM)
	p.Signal(syscall.SIGINT)
	p.Signal(syscall.SIGCONT)
	if code := p.Wait(); code != exitFailed && code != exitOK {
		t.Errorf("exit status %d:\n%s", code, p.Log())
	}
}

func TestOneDirectorOnly(t *testing.T) {
	h := newHost(t)
	h.write(small)
	first := h.start().Ready()
	second := h.start()
	if code := second.Wait(); code != exitFailed || !strings.Contains(second.Log(), fmt.Sprintf("process %d holds", first.Process.Pid)) {
		t.Errorf("exit status %d:\n%s", code, second.Log())
	}
	if st := h.status(); !st.Healthy {
		t.Errorf("the first process: %+v", st)
	}
}

func TestSystemd(t *testing.T) {
	h := newHost(t)
	h.write(small)
	p := h.start().Ready()
	if n := len(p.Notifications("STATUS=1 of 1 VIPs held, 2 services, 4 real servers")); n != 1 {
		t.Errorf("notifications: %q", p.Notifications(""))
	}
	n := len(p.Notifications("WATCHDOG=1"))
	time.Sleep(2 * time.Second)
	if m := len(p.Notifications("WATCHDOG=1")) - n; m < 2 {
		t.Errorf("%d watchdog notifications in its interval", m)
	}
	p.Signal(syscall.SIGHUP)
	h.eventually("the reload is reported to systemd", 20*time.Second, func() bool {
		return len(p.Notifications("RELOADING=1")) == 1 && len(p.Notifications("READY=1")) == 2
	})
}

func TestStatusAndMetrics(t *testing.T) {
	h := newHost(t)
	h.hand(addUnmanaged...)
	h.write(small)
	h.start().Ready()
	if fi, err := os.Stat(h.socket); err != nil || fi.Mode().Perm() != 0o660 {
		t.Errorf("%v, %v", fi, err)
	}
	st := h.status()
	if !st.Healthy || len(st.VIPs) != 1 || st.VIPs[0].State != "held" || st.VIPs[0].Address != "192.0.2.10/32" ||
		len(st.Want) != 2 || len(st.Have) != 3 || st.Writes.Messages != 7 || len(st.Pending.Ops) != 0 || len(st.Sysctls) != 3 {
		t.Errorf("status: %+v", st)
	}
	text := string(h.get("/metrics"))
	for _, line := range []string{
		`drover_director_ipvs_write_messages_total 7`,
		`drover_director_ipvs_changes_total{kind="add-server",result="done"} 4`,
		`drover_director_vip_held{interface="eth0",vip="192.0.2.10/32"} 1`,
		`drover_director_strangers 1`,
		`drover_director_real_servers 4`,
		`drover_director_ipvs_reachable 1`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("no %s in:\n%s", line, text)
		}
	}
}

// As in the service unit: root with only two capabilities.
func TestWithMinimalPrivileges(t *testing.T) {
	if _, err := exec.LookPath("setpriv"); err != nil {
		t.Fatal("setpriv is missing (Debian package util-linux)")
	}
	h := newHost(t)
	h.write(strings.Replace(small, "vips: [192.0.2.10]", "vips: [192.0.2.10/24]", 1))
	caps := "-all,+net_admin,+net_raw"
	p := h.startAs([]string{"setpriv", "--bounding-set", caps, "--inh-caps", caps, "--no-new-privs"}).Ready()
	if st := h.status(); !st.Healthy {
		t.Errorf("status: %+v\n%s", st, p.Log())
	}
	if d := h.difference(); d != "" {
		t.Errorf("table:\n%s\n%s", d, p.Log())
	}
	p.Signal(syscall.SIGTERM)
	if code := p.Wait(); code != 0 || len(h.services()) != 0 {
		t.Errorf("exit status %d:\n%s", code, p.Log())
	}
	if strings.Contains(p.Log(), "level=ERROR") || strings.Contains(p.Log(), "level=WARN") {
		t.Errorf("log:\n%s", p.Log())
	}
	// Without them, the error names them.
	p = h.startAs([]string{"setpriv", "--bounding-set", "-all", "--inh-caps", "-all"})
	if code := p.Wait(); code != exitFailed || !strings.Contains(p.Log(), "CAP_NET_ADMIN") {
		t.Errorf("exit status %d:\n%s", code, p.Log())
	}
}
