//go:build kernel

package admission

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/internal/wakeup"
)

type banList struct {
	bans    atomic.Pointer[Bans]
	changed chan struct{}
}

func (b *banList) Banned() *Bans            { return b.bans.Load() }
func (b *banList) Changed() <-chan struct{} { return b.changed }

func (b *banList) set(prefix string) {
	b.bans.Store(&Bans{map[string][]netip.Prefix{"": {netip.MustParsePrefix(prefix)}}})
	wakeup.Signal(b.changed)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func shell(t *testing.T, script string) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// network is this host with the VIP 10.0.0.100, and a neighbour with the clients 10.0.0.2 and 10.0.0.3.
type network struct {
	t     *testing.T
	bans  *banList
	sent  byte
	fence net.PacketConn // at the host's own address; a datagram for it follows each other one
}

func newNetwork(t *testing.T) *network {
	shell(t, `ip link set lo up; ip netns add other; ip link add eth7 address 02:00:00:00:00:05 up type veth peer name eth0 netns other
		ip address add 10.0.0.5/24 dev eth7; ip address add 10.0.0.100 dev eth7
		ip -n other link set eth0 up; for a in 2 3; do ip -n other address add 10.0.0.$a/24 dev eth0; done
		for a in 5 100; do ip -n other neighbour add 10.0.0.$a lladdr 02:00:00:00:00:05 dev eth0; done`)
	t.Cleanup(func() { shell(t, "ip link delete eth7; ip netns delete other") })
	n := &network{t: t, bans: &banList{changed: make(chan struct{}, 1)}}
	n.fence = n.listen("10.0.0.5:9")
	return n
}

func (n *network) listen(address string) net.PacketConn {
	c, err := net.ListenPacket("udp4", address)
	must(n.t, err)
	n.t.Cleanup(func() { _ = c.Close() })
	return c
}

// start runs an enforcer until stop is called, which leaves its filters like the end of a process.
func (n *network) start() (e *Enforcer, stop func()) {
	e = New(n.bans, slog.New(slog.DiscardHandler))
	stop = runtest.Start(n.t, func(ctx context.Context) error { e.Run(ctx); return nil })
	n.t.Cleanup(stop)
	return e, stop
}

// arrives reports whether a datagram from a client reaches a socket at the VIP.
func (n *network) arrives(from string, to net.PacketConn) bool {
	n.sent++
	errs := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		ns, err := netns.GetFromName("other")
		if err == nil {
			defer ns.Close()
			err = netns.Set(ns)
		}
		var c net.PacketConn
		if err == nil {
			c, err = net.ListenPacket("udp4", from+":5000")
		}
		if err == nil {
			_, _ = c.WriteTo([]byte{n.sent}, &net.UDPAddr{IP: net.IPv4(10, 0, 0, 100), Port: to.LocalAddr().(*net.UDPAddr).Port})
			_, _ = c.WriteTo([]byte{n.sent}, n.fence.LocalAddr())
			err = c.Close()
		}
		errs <- err
	}()
	must(n.t, <-errs)
	b := make([]byte, 1)
	must(n.t, n.fence.SetReadDeadline(time.Now().Add(time.Minute)))
	_, _, err := n.fence.ReadFrom(b)
	must(n.t, err)
	raw, err := to.(*net.UDPConn).SyscallConn()
	must(n.t, err)
	received := 0
	must(n.t, raw.Control(func(fd uintptr) { received, _ = readNow(int(fd), b) }))
	return received == 1 && b[0] == n.sent
}

func fileOf(t *testing.T, text string) *spec.File {
	f, err := spec.Parse("site", []byte("director: {interface: eth7}\n"+text))
	must(t, err)
	return f
}

const listedSite = `
vips: [10.0.0.100]
services: [{address: 10.0.0.100, port: 53, protocol: udp, clients: {allow: [10.0.0.2]}, real_servers: []}]`

func TestListsOutlastTheProcess(t *testing.T) {
	n := newNetwork(t)
	socket := n.listen(":53")
	e, stop := n.start()
	if s := e.Enforce(fileOf(t, listedSite), nil); s != (State{ListsRun: true}) {
		t.Fatalf("got %+v", s)
	}
	stop()
	next, _ := n.start()
	if !n.arrives("10.0.0.2", socket) || n.arrives("10.0.0.3", socket) {
		t.Error("the list does not apply after the end of its process")
	}
	removed := fileOf(t, listedSite).Spec.Services
	empty := fileOf(t, "vips: []\nservices: []")
	next.Enforce(empty, removed)
	if n.arrives("10.0.0.3", socket) {
		t.Error("the list does not apply to a service that is still in the kernel")
	}
	next.Enforce(empty, nil)
	if left, err := tcfilter.Remove(tcfilter.Clients); len(left) > 0 || err != nil {
		t.Errorf("a site without lists has a filter on %v: %v", left, err)
	}
}

func TestListsApplyOnInterfacesWithoutAnAddress(t *testing.T) {
	n := newNetwork(t)
	shell(t, `ip address flush dev eth7; for a in 5 100; do ip address add 10.0.0.$a dev lo; done; ip route add 10.0.0.0/24 dev eth7`)
	t.Cleanup(func() { shell(t, "for a in 5 100; do ip address delete 10.0.0.$a/32 dev lo; done") })
	socket := n.listen(":53")
	e, _ := n.start()
	f := fileOf(t, listedSite)
	f.Director.Interface, f.Spec.VIPs[0].Interface = "eth9", "eth9"
	e.Enforce(f, nil)
	if !n.arrives("10.0.0.2", socket) || n.arrives("10.0.0.3", socket) {
		t.Error("the list does not apply")
	}
}

func TestBansFollowTheirSourceAndAreRepaired(t *testing.T) {
	n := newNetwork(t)
	socket := n.listen(":53")
	e, _ := n.start()
	e.Enforce(fileOf(t, "vips: [10.0.0.100]\nservices: []\nnever_ban: [10.0.0.2]"), nil)
	n.bans.set("10.0.0.0/24")
	polltest.Until(t, "the ban", func() bool { return !n.arrives("10.0.0.3", socket) })
	if !n.arrives("10.0.0.2", socket) {
		t.Error("never_ban does not apply")
	}
	_, err := tcfilter.Remove(tcfilter.Clients)
	must(t, err)
	polltest.Until(t, "the repair", func() bool { return !n.arrives("10.0.0.3", socket) })
	must(t, e.Remove())
	if !n.arrives("10.0.0.3", socket) {
		t.Error("the ban outlasts the removal of the filters")
	}
}

func TestOnlyUnconnectedSocketsAreClosed(t *testing.T) {
	n := newNetwork(t)
	e, _ := n.start()
	must(t, e.Enforce(fileOf(t, "vips: [{address: 10.0.0.100, other_ports: closed}]\nservices: []"), nil).Ports)
	client, err := net.DialUDP("udp4", &net.UDPAddr{IP: net.IPv4(10, 0, 0, 100)}, &net.UDPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 5000})
	must(t, err)
	defer func() { _ = client.Close() }()
	if n.arrives("10.0.0.2", n.listen(":161")) {
		t.Error("a program answers at the VIP")
	}
	if !n.arrives("10.0.0.2", client) {
		t.Error("the reply to a program is dropped")
	}
}

// Whichever is attached first, a refused client must not reach a filter that forwards.
func TestListsRunBeforeTheShortcut(t *testing.T) {
	n := newNetwork(t)
	e, _ := n.start()
	e.Enforce(fileOf(t, listedSite), nil)
	h, err := tcfilter.Open()
	must(t, err)
	defer h.Close()
	link, err := h.LinkByName("eth7")
	must(t, err)
	shortcut := &tcfilter.Set{Filter: tcfilter.ShortcutIngress}
	defer shortcut.Close()
	must(t, shortcut.Put(h, link, acceptAll()))
	socket := n.listen(":53")
	polltest.Until(t, "the list to run first", func() bool { return !n.arrives("10.0.0.3", socket) })
	must(t, e.State().Lists)
}

// A director must know when it cannot enforce a list, and notice when it can.
func TestFailureIsReported(t *testing.T) {
	newNetwork(t)
	e := New(noBans{}, slog.New(slog.DiscardHandler))
	f := fileOf(t, listedSite)
	t.Run("without capabilities", func(t *testing.T) {
		ft.DropCapabilities(t)
		dropAllCapabilities(t)
		if s := e.Enforce(f, nil); s.Lists == nil || s.ListsRun || s.Bans != nil {
			t.Errorf("got %+v", s)
		}
	})
	polltest.Until(t, "the retry", func() bool { return e.Enforce(f, nil).ListsRun })
}

func dropAllCapabilities(t *testing.T) {
	must(t, unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &new([2]unix.CapUserData)[0]))
}

func readNow(fd int, b []byte) (int, error) {
	n, _, err := unix.Recvfrom(fd, b, unix.MSG_DONTWAIT)
	return n, err
}

// acceptAll returns a program after which no other gets a packet.
func acceptAll() *tcfilter.Program {
	return tcfilter.NewProgram(func(w *tcfilter.Writer) asm.Instructions {
		w.Parse(tcfilter.Parts{IP: func(*tcfilter.Family) { w.Return(0) }})
		return w.End(tcfilter.Continue)
	})
}
