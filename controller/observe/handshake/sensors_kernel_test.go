//go:build kernel

package handshake

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestMain(m *testing.M) {
	for _, module := range []string{"tun", "8021q", "bonding", "bridge", "sch_ingress", "cls_bpf"} {
		_ = exec.Command("modprobe", module).Run() // it may be built in
	}
	os.Exit(m.Run())
}

var bothVIPs = map[netip.Addr]bool{vip4.Addr(): true, vip6.Addr(): true}

func (c *cable) ip(commands string) {
	c.t.Helper()
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(commands + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %s", err, out)
	}
}

func (c *cable) hasTCX() bool {
	_, ok := filtertest.TCX(c.eth0)
	return ok
}

// awaitUp waits until the kernel has announced the carrier of an interface. Until then, a bridge drops the frames of that port.
func (c *cable) awaitUp(name string) {
	c.t.Helper()
	polltest.Until(c.t, name+" is up", func() bool {
		l, err := netlink.LinkByName(name)
		return err == nil && l.Attrs().OperState == netlink.OperUp
	})
}

// wantSockets fails unless exactly these interfaces have a packet socket; "all" is one for all. Without tcx, there must only be that.
func (c *cable) wantSockets(want ...string) {
	c.t.Helper()
	if !c.hasTCX() {
		want = []string{"all"}
	}
	list, err := os.ReadFile("/proc/thread-self/net/packet")
	must(c.t, err)
	var got []string
	for line := range strings.Lines(string(list)) {
		var index int
		if _, err := fmt.Sscanf(strings.Join(strings.Fields(line)[3:], " "), "0003 %d", &index); err != nil {
			continue
		}
		name := "all"
		if l, err := net.InterfaceByIndex(index); err == nil {
			name = l.Name
		}
		got = append(got, name)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("packet sockets on %v, want %v", got, want)
	}
}

// awaitAck waits until a slot has recorded a number. An old or busy kernel leaves received frames to a thread.
func awaitAck(t *testing.T, w *Watcher, number uint32) {
	t.Helper()
	hasAck := func(s slot) bool { return binary.BigEndian.Uint32(s.lastAck[:]) == number }
	polltest.Until(t, "the watcher sees the last ACK", func() bool {
		return slices.ContainsFunc(w.buckets[:], func(b bucket) bool { return slices.ContainsFunc(b.slots[:], hasAck) })
	})
}

// wantSeen delivers a served connection of each family, and fails unless the watcher reports exactly that.
func (c *cable) wantSeen(t *testing.T, w *Watcher, deliver func(frame []byte)) {
	t.Helper()
	must(t, w.Watch(bothVIPs))
	for _, ends := range [][2]netip.AddrPort{{client4, vip4}, {client6, vip6}} {
		deliver(c.frame(ends[0], ends[1], flagSYN, 0))
		deliver(c.frame(ends[0], ends[1], flagACK, 1))
		deliver(c.frame(ends[0], ends[1], flagACK, 500))
		awaitAck(t, w, 500)
		must(t, w.Watch(bothVIPs))
		got := finish(t, w)
		if len(got) != 2 || slices.ContainsFunc(got, func(o Outcome) bool { return !o.OK || o.Repeated }) {
			t.Errorf("at %s: %+v", ends[1], got)
		}
	}
}

// sendVia returns a function that sends frames from a veth, to the hardware address of another interface.
func (c *cable) sendVia(peer, receiver string, change func([]byte) []byte) func([]byte) {
	from, fromErr := netlink.LinkByName(peer)
	to, toErr := netlink.LinkByName(receiver)
	must(c.t, errors.Join(fromErr, toErr))
	return func(frame []byte) {
		copy(frame, to.Attrs().HardwareAddr)
		must(c.t, unix.Sendto(c.fd, change(frame), 0, &unix.SockaddrLinklayer{Ifindex: from.Attrs().Index}))
	}
}

func TestInterfacesThatAppearLater(t *testing.T) {
	const veth = "link add eth1 mtu 9000 type veth peer name wire1 mtu 9000\nlink set wire1 up\n"
	plain := func(frame []byte) []byte { return frame }
	for _, tc := range []struct {
		name, links, receiver string
		change                func([]byte) []byte
	}{
		{"Ethernet", "link set eth1 up", "eth1", plain},
		{"headers outside the linear part", "link set eth1 up", "eth1", func(b []byte) []byte { return append(b, make([]byte, 5000)...) }},
		{"a VLAN", "link set eth1 up\nlink add link eth1 name up0 address 02:00:00:00:00:05 up type vlan id 5", "up0",
			func(b []byte) []byte { return slices.Insert(b, 12, 0x81, 0, 0, 5) }},
		{"a bond", "link add up0 up type bond\nlink set eth1 master up0", "up0", plain},
		{"a bridge", "link add up0 up type bridge\nlink set eth1 master up0 up", "up0", plain},
		{"a former port", "link add up0 up type bridge\nlink set eth1 master up0 up\nlink set eth1 nomaster", "eth1", plain},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCable(t)
			w := openWatcher(t)
			defer w.Close()
			for step := range strings.Lines(veth + tc.links) {
				c.ip(step)
				must(t, w.Watch(bothVIPs))
			}
			c.awaitUp("eth1")
			c.wantSeen(t, w, c.sendVia("wire1", tc.receiver, tc.change))
			c.wantSeen(t, w, c.send)
			c.wantSockets()
		})
	}
}

// addTun adds an interface without an Ethernet header, as WireGuard and IPIP have. remove deletes it.
func (c *cable) addTun() (deliver func([]byte), remove func()) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	must(c.t, err)
	r, err := unix.NewIfreq("tun0")
	must(c.t, err)
	r.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	must(c.t, errors.Join(unix.IoctlSetPointerInt(fd, unix.TUNSETIFINDEX, 50), unix.IoctlIfreq(fd, unix.TUNSETIFF, r)))
	c.ip("link set tun0 up")
	return func(frame []byte) {
		_, err := unix.Write(fd, frame[tcfilter.EthernetHeader:])
		must(c.t, err)
	}, func() { _ = unix.Close(fd) }
}

func TestInterfaceWithoutEthernet(t *testing.T) {
	c := newCable(t)
	w := openWatcher(t)
	defer w.Close()
	for range 2 { // the second one has the index of the first
		deliver, remove := c.addTun()
		c.wantSeen(t, w, deliver)
		c.wantSockets("tun0")
		remove()
	}
	c.wantSeen(t, w, c.send)
	c.wantSockets()
}

func TestManyInterfacesShareOneSocket(t *testing.T) {
	c := newCable(t)
	w := openWatcher(t)
	defer w.Close()
	var links []string
	for i := range maxSensors / 2 {
		links = append(links, fmt.Sprintf("link add pod%d up type veth peer name peer%[1]d\nlink set peer%[1]d up", i))
	}
	c.ip(strings.Join(links, "\n"))
	c.wantSeen(t, w, c.sendVia("peer0", "pod0", slices.Clone))
	c.wantSeen(t, w, c.send)
	c.wantSockets("all")
	if w.Fallback() == nil {
		t.Error("the socket has no reason")
	}
	if programs, _ := filtertest.TCX(c.eth0); len(programs) > 0 {
		t.Error("eth0 also has the tcx program")
	}
}

// takeAll returns the code of a filter that lets no later program see a packet.
func takeAll(w *tcfilter.Writer) asm.Instructions {
	w.Parse(tcfilter.Parts{IP: func(*tcfilter.Family) { w.Return(tcfilter.Drop) }})
	return w.End(tcfilter.Continue)
}

func TestRunsBeforeTheShortcutAndTheFence(t *testing.T) {
	for _, watcherFirst := range []bool{true, false} {
		t.Run(fmt.Sprint(watcherFirst), func(t *testing.T) {
			c := newCable(t)
			filtertest.DropCapabilities(t)
			h, err := tcfilter.Open()
			must(t, err)
			defer h.Close()
			var w *Watcher
			if watcherFirst {
				w = openWatcher(t)
			}
			eth0, err := h.LinkByName("eth0")
			must(t, err)
			sets := []*tcfilter.Set{{Filter: tcfilter.ShortcutIngress}, {Filter: tcfilter.FenceIngress}}
			must(t, errors.Join(sets[0].Put(h, eth0, tcfilter.Trial()), sets[1].Put(h, eth0, tcfilter.NewProgram(takeAll))))
			if !watcherFirst {
				w = openWatcher(t)
			}
			defer w.Close()
			c.send(c.frame(client4, vip4, flagSYN, 0))
			must(t, sets[0].Put(h, eth0, tcfilter.NewProgram(takeAll))) // as when its table grows
			c.send(c.frame(client4, vip4, flagACK, 1))
			awaitAck(t, w, 1)
			must(t, w.Watch(bothVIPs))
			if got := finish(t, w); len(got) != 1 || !got[0].OK {
				t.Errorf("outcomes: %+v", got)
			}
			for _, s := range sets {
				if err := s.Repair(h); err != nil || s.Repaired() != nil {
					t.Errorf("%s competes with the watcher: %v", s.Name, err)
				}
			}
			c.wantSockets()
		})
	}
}

func TestAnotherProgramTakesTheFirstPlace(t *testing.T) {
	c := newCable(t)
	if !c.hasTCX() {
		t.Skip("tcx needs Linux 6.6")
	}
	w := openWatcher(t)
	defer w.Close()
	w.Prefer(client6.Addr()) // both connections need a slot, even if they have the same bucket
	for move := range maxMoves + 1 {
		c.wantSockets()
		c.send(c.frame(client4, vip4, flagSYN, 0))
		for range connectScans { // the next scan would report a failure
			w.Scan(time.Now(), nil)
		}
		c.send(c.frame(client6, vip6, flagSYN, 0))
		c.send(c.frame(client6, vip6, flagACK, 7))
		awaitAck(t, w, 7)
		other, err := link.AttachTCX(link.TCXOptions{Interface: c.eth0.Attrs().Index, Program: filtertest.AcceptAll(t),
			Attach: ebpf.AttachTCXIngress, Anchor: link.Head()})
		must(t, err)
		t.Cleanup(func() { _ = other.Close() })
		c.send(c.frame(client4, vip4, flagACK, 1))
		must(t, w.Watch(bothVIPs))
		if got := finish(t, w); len(got) != 1 || !got[0].OK || got[0].VIP != vip6 {
			t.Errorf("move %d: got %+v, want the completed handshake, and nothing for the one with a hidden ACK", move, got)
		}
		c.wantSeen(t, w, c.send)
	}
	c.wantSockets("eth0")
}

func TestPacketsThatAPortDrops(t *testing.T) {
	c := newCable(t)
	c.ip("link add up0 up type bond\nlink set eth0 down\nlink set eth0 master up0")
	h, err := tcfilter.Open()
	must(t, err)
	defer h.Close()
	must(t, (&tcfilter.Set{Filter: tcfilter.Ports}).Put(h, c.eth0, tcfilter.NewProgram(takeAll)))
	w := openWatcher(t)
	defer w.Close()
	c.wantSeen(t, w, c.sendVia("wire", "up0", slices.Clone))
}

func TestOnlyGuestsOfABridgeHaveNoSensor(t *testing.T) {
	attrs := func(index, master int) netlink.LinkAttrs {
		return netlink.LinkAttrs{Index: index, MasterIndex: master, Flags: net.FlagUp}
	}
	s := &sensors{host: &tcfilter.Host{Links: []netlink.Link{
		&netlink.Device{LinkAttrs: attrs(loopbackIndex, 0)},
		&netlink.Bridge{LinkAttrs: attrs(2, 0)},
		&netlink.Device{LinkAttrs: attrs(3, 2)},
		&netlink.Veth{LinkAttrs: attrs(4, 2)},
		&netlink.Tuntap{LinkAttrs: attrs(5, 2)},
		&netlink.Veth{LinkAttrs: attrs(6, 0)},
		&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 7}},
	}}}
	wanted := s.interfaces()
	for index, want := range []bool{false, false, true, true, false, false, true, false} {
		if got := wanted[index] != nil; got != want {
			t.Errorf("interface %d has a sensor: %t", index, got)
		}
	}
}

// Its ACK may have arrived on the new interface.
func TestNewUplinkDiscardsAnOpenHandshake(t *testing.T) {
	c := newCable(t)
	if !c.hasTCX() {
		t.Skip("tcx needs Linux 6.6")
	}
	w := openWatcher(t)
	defer w.Close()
	for link, outcomes := range map[string]int{"veth": 1, "bond": 0} {
		c.send(c.frame(client4, vip4, flagSYN, 0))
		c.ip(fmt.Sprintf("link add new%s up type %[1]s", link))
		must(t, w.Watch(bothVIPs))
		if got := finish(t, w); len(got) != outcomes {
			t.Errorf("after a new %s: %+v", link, got)
		}
	}
}

func TestSocketBesideAnAgent(t *testing.T) {
	c := newCable(t)
	h, err := tcfilter.Open()
	must(t, err)
	defer h.Close()
	must(t, (&tcfilter.Set{Filter: tcfilter.TranslateIngress}).Put(h, c.eth0, tcfilter.NewProgram(takeAll)))
	w := openWatcher(t)
	defer w.Close()
	c.wantSeen(t, w, c.send)
	c.wantSockets("eth0")
}

// Close only closes file descriptors, as a kill does.
func TestNothingOutlivesTheWatcher(t *testing.T) {
	c := newCable(t)
	openWatcher(t).Close()
	programs, _ := filtertest.TCX(c.eth0)
	disciplines, err := netlink.QdiscList(c.eth0)
	must(t, err)
	if len(programs) > 0 || slices.ContainsFunc(disciplines, func(q netlink.Qdisc) bool { return q.Type() == "clsact" }) {
		t.Errorf("tcx programs %v, disciplines %v", programs, disciplines)
	}
}
