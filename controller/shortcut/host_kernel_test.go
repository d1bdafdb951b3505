//go:build kernel

package shortcut

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/controller/portmark"
	"github.com/drover-lb/drover/internal/host/boottime"
	"github.com/drover-lb/drover/internal/host/checksum"
	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/ipvs"
)

func TestMain(m *testing.M) {
	for _, module := range []string{"ipv6", "tun", "veth", "8021q", "bonding", "bridge", "vxlan", "sch_ingress", "cls_bpf", "ip_vs",
		"ip_vs_rr", "ip_vs_wrr"} {
		_ = exec.Command("modprobe", module).Run() // it may be built in
	}
	os.Exit(m.Run())
}

// The host has clients on eth0, on its VLAN 10 and on a bond, and real servers on eth0, on VLAN 20 and on eth1. The shortcut does not run
// on the interface direct, which shows what IPVS does with a packet.
const network = `
link set lo up
link set eth0 address 02:00:00:00:00:01 up
link set eth1 address 02:00:00:00:01:01 up
link set direct address 02:00:00:00:00:01 up
link add bond0 address 02:00:00:00:00:01 type bond mode active-backup
link set port0 master bond0
link set bond0 up
link add link eth0 name eth0.10 up type vlan id 10
link add link eth0 name eth0.20 up type vlan id 20
link add link bond0 name bond0.30 up type vlan id 30
address add 10.0.30.1/24 dev bond0.30
address add 10.0.0.1/24 dev eth0
address add fd00::1/64 dev eth0 nodad
address add 10.0.1.1/24 dev eth1
address add 10.0.10.1/24 dev eth0.10
address add 10.0.20.1/24 dev eth0.20
address add 10.0.0.100/32 dev eth0
address add fd00::100/128 dev eth0 nodad
neighbour add 10.0.0.254 lladdr 02:00:00:00:00:fe dev eth0
neighbour add fd00::fe lladdr 02:00:00:00:00:fe dev eth0
neighbour add 10.0.0.11 lladdr 02:00:00:00:00:11 dev eth0
neighbour add 10.0.0.12 lladdr 02:00:00:00:00:12 dev eth0
neighbour add fd00::11 lladdr 02:00:00:00:00:11 dev eth0
neighbour add fd00::12 lladdr 02:00:00:00:00:12 dev eth0
neighbour add 10.0.1.13 lladdr 02:00:00:00:00:13 dev eth1
neighbour add 10.0.20.14 lladdr 02:00:00:00:00:14 dev eth0.20
route add default via 10.0.0.254
route add ::/0 via fd00::fe`

const site = `
director: {interface: eth0, shortcut: true}
vips: [10.0.0.100, "fd00::100"]
services:
  - {address: 10.0.0.100, port: 80, scheduler: wrr, real_servers: [10.0.0.11, 10.0.0.12]}
  - {address: 10.0.0.100, port: 80, protocol: udp, scheduler: wrr, real_servers: [10.0.0.11, 10.0.0.12]}
  - {address: "fd00::100", port: 80, scheduler: wrr, real_servers: ["fd00::11", "fd00::12"]}
  - {address: "fd00::100", port: 80, protocol: udp, scheduler: wrr, real_servers: ["fd00::11", "fd00::12"]}
  - {address: 10.0.0.100, port: 81, scheduler: rr, real_servers: [10.0.1.13, 10.0.20.14]}
  - {address: 10.0.0.100, port: [8000-8010], scheduler: rr, real_servers: [10.0.0.11, 10.0.0.12]}
  - {address: 10.0.0.100, port: 53, protocol: udp, one_packet: true, scheduler: rr, real_servers: [10.0.0.11, 10.0.0.12]}
`

const group = "default"

var (
	vip4, vip6 = netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("fd00::100")
	web        = ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: vip4, Port: 80}
	ownMAC     = []byte{2, 0, 0, 0, 0, 1}
	gatewayMAC = []byte{2, 0, 0, 0, 0, 0xfe}
)

// host is an active director in a network namespace of its own, which the test's thread has entered.
type host struct {
	*testing.T
	Kernel
	file   *spec.File
	runner *runner
	taps   map[string]int
	sent   uint16
}

func newHost(t *testing.T) *host {
	h := newIdleHost(t)
	h.start()
	return h
}

// newIdleHost returns a host whose shortcut has not started.
func newIdleHost(t *testing.T) *host {
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	h := &host{T: t, taps: make(map[string]int)}
	ns, err := netns.New()
	h.must(err)
	t.Cleanup(func() { _ = ns.Close() })
	for _, setting := range []string{"ipv4/vs/expire_nodest_conn", "ipv4/ip_forward", "ipv6/conf/all/forwarding"} {
		h.must(os.WriteFile("/proc/sys/net/"+setting, []byte("1"), 0))
	}
	for _, name := range []string{"eth0", "eth1", "port0", "direct"} {
		h.addTap(name)
	}
	h.ip(network)
	polltest.Until(t, "the VIP of IPv6 is local, which a worker of the kernel arranges", func() bool {
		routes, err := netlink.RouteGet(vip6.AsSlice())
		return err == nil && routes[0].Type == unix.RTN_LOCAL
	})
	k, err := kernel.Open(t.Context(), nil)
	h.must(err)
	t.Cleanup(func() { _ = k.Close() })
	h.Kernel = Kernel{k, New(k, true, slog.New(slog.DiscardHandler))}
	h.file, err = spec.Parse("director.yaml", []byte(site))
	h.must(err)
	_, err = portmark.New().Mark(h.file)
	h.must(err)
	h.must(errors.Join(plan.Diff(plan.Want(&h.file.Spec), plan.State{}, nil).Apply(t.Context(), h.Apply)...))
	return h
}

// start starts the shortcut. The test refreshes it, because a goroutine would be in another namespace.
func (h *host) start() {
	r, err := h.Shortcut.start()
	h.must(err)
	h.runner = r
	c := h.Shortcut.counters.Load()
	h.Cleanup(func() { r.close(); c.Close() })
	h.serve()
	h.readTable()
	if st := h.refresh(); len(st.Obstacles) > 0 {
		h.Fatal(st.Obstacles)
	}
}

func (h *host) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *host) ip(commands string) {
	h.Helper()
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(commands + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		h.Fatalf("%v: %s", err, out)
	}
}

// virtioHeader is the size of the header before each frame of a tap, which describes merged segments.
const virtioHeader = 10

func (h *host) addTap(name string) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	h.must(err)
	h.Cleanup(func() { _ = unix.Close(fd) })
	r, err := unix.NewIfreq(name)
	h.must(err)
	r.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	h.must(unix.IoctlIfreq(fd, unix.TUNSETIFF, r))
	h.taps[name] = fd
}

// serve makes the host active with a lease.
func (h *host) serve() {
	h.Shortcut.gate.keepAlive(boottime.Now() + time.Hour)
	h.Shortcut.SetLease(group, boottime.Now()+time.Hour)
	h.Shortcut.SetServed(map[netip.Addr]string{vip4: group, vip6: group})
}

func (h *host) readTable() {
	listing, err := h.Services(h.Context())
	h.must(err)
	h.Shortcut.SetTable(h.file, plan.StateOf(listing))
}

// change changes the table as the controller does.
func (h *host) change(commands ...ipvs.Command) {
	h.Helper()
	h.must(errors.Join(h.Apply(h.Context(), commands)...))
	h.readTable()
}

// refresh reviews the kernel's state, as if the next listing of IPVS were due.
func (h *host) refresh() Status {
	h.Helper()
	h.runner.ipvs.due = time.Time{}
	st, err := h.runner.refresh(h.Context(), h.Shortcut.input.Load())
	h.must(err)
	return st
}

// packet describes a packet of a client.
type packet struct {
	from, to netip.AddrPort
	udp      bool
	flags    byte // of TCP
	size     int  // of the data
	form     string
	segment  uint16 // the size of the data in each segment, if the network card has merged them
	unparsed bool   // the card has not reported where the TCP header of those segments begins
	tap      string // "" for eth0
	vlan     uint16
	tagged   bool
	damage   func(frame []byte) // changes the frame
}

// flowTo returns an ACK of the client with a number.
func flowTo(vip netip.Addr, port uint16, client int) packet {
	from := netip.AddrFrom4([4]byte{198, 18, byte(client >> 8), byte(client)})
	if vip.Is6() {
		from = netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", client))
	}
	return packet{from: netip.AddrPortFrom(from, 40000), to: netip.AddrPortFrom(vip, port), flags: tcpACK}
}

func (p packet) with(change func(*packet)) packet {
	change(&p)
	return p
}

func (p packet) withFlags(flags byte) packet { return p.with(func(p *packet) { p.flags = flags }) }

// frame returns the packet without a VLAN tag. Each number makes it different.
func (p packet) frame(number uint16) []byte {
	form := filtertest.Form{IPv6: p.to.Addr().Is6()}
	if i := slices.IndexFunc(filtertest.Forms, func(f filtertest.Form) bool { return f.Name == p.form }); i >= 0 {
		form = filtertest.Forms[i]
	}
	protocol, body := byte(unix.IPPROTO_TCP), filtertest.Segment(p.from.Port(), p.to.Port(), p.flags, 1460)
	binary.BigEndian.PutUint16(body[6:], number)
	if p.udp {
		protocol, body = unix.IPPROTO_UDP, body[:8]
		binary.BigEndian.PutUint16(body[4:], uint16(8+p.size))
	}
	frame := form.Frame(p.from.Addr(), p.to.Addr(), protocol, append(body, make([]byte, p.size)...))
	copy(frame, ownMAC)
	copy(frame[6:], gatewayMAC)
	if p.damage != nil {
		p.damage(frame)
	}
	return frame
}

// withHops returns a damage that sets the TTL.
func withHops(n byte) func([]byte) {
	return func(frame []byte) {
		if frame[ipHeader]>>4 == 6 {
			frame[form{ipv6: true}.hops()] = n
			return
		}
		header := frame[ipHeader:][:4*(frame[ipHeader]&15)]
		header[8], header[10], header[11] = n, 0, 0
		binary.BigEndian.PutUint16(header[10:], checksum.Internet(header))
	}
}

// outcome is what the host has done with a packet.
type outcome struct {
	frames []string // those from the client's address, each after the name of its tap
	taken  bool     // it has taken the shortcut
}

// server returns the last byte of the hardware address to which the packet went; 0 for none.
func (o outcome) server() byte {
	if len(o.frames) == 0 {
		return 0
	}
	_, frame, _ := strings.Cut(o.frames[0], " ")
	return frame[5]
}

func (h *host) send(p packet) outcome {
	h.Helper()
	h.sent++
	return h.repeat(p)
}

// repeat sends a packet with the number of the last one.
func (h *host) repeat(p packet) (o outcome) {
	h.Helper()
	frame, header := p.frame(h.sent), make([]byte, virtioHeader)
	if p.segment != 0 {
		f := form{ipv6: p.to.Addr().Is6()}
		header[0], header[1] = unix.VIRTIO_NET_HDR_F_NEEDS_CSUM, byte(f.choose(unix.VIRTIO_NET_HDR_GSO_TCPV4, unix.VIRTIO_NET_HDR_GSO_TCPV6))
		var tag int16
		if p.tagged {
			tag = 4
		}
		for i, n := range []uint16{uint16(tag + f.end() + 4), p.segment, uint16(tag + f.transport()), 16} {
			binary.LittleEndian.PutUint16(header[2+2*i:], n)
		}
		if p.unparsed {
			header[0] = 0
		}
	}
	if p.tagged {
		frame = slices.Concat(frame[:12], binary.BigEndian.AppendUint16([]byte{0x81, 0}, p.vlan), frame[12:])
	}
	if p.tap == "" {
		p.tap = "eth0"
	}
	before := h.taken()
	_, err := unix.Write(h.taps[p.tap], append(header, frame...))
	h.must(err)
	o.taken = h.taken() != before
	buffer := make([]byte, 1<<14)
	for _, name := range []string{"eth0", "eth1", "port0"} {
		for n, err := unix.Read(h.taps[name], buffer); err == nil; n, err = unix.Read(h.taps[name], buffer) {
			if out := buffer[virtioHeader:n]; isFrom(out, p.from.Addr()) {
				o.frames = append(o.frames, name+" "+string(out))
			}
		}
	}
	return o
}

func isFrom(frame []byte, client netip.Addr) bool {
	at := int(form{ipv6: client.Is6()}.source())
	if binary.BigEndian.Uint16(frame[12:]) == unix.ETH_P_8021Q {
		at += 4
	}
	return len(frame) > at && bytes.HasPrefix(frame[at:], client.AsSlice())
}

// taken returns the number of packets that have taken the shortcut.
func (h *host) taken() (n uint64) {
	for i := 0; h.runner != nil && i < len(h.file.Spec.Services); i++ {
		n += h.runner.tables.counters.Packets(h.file.Spec.Services[i].Key)
	}
	return n
}

// connect opens the connection of a packet, and sends it until it takes the shortcut.
func (h *host) connect(p packet) outcome {
	h.Helper()
	if !p.udp {
		h.send(p.with(func(p *packet) { p.flags, p.size, p.segment = tcpSYN, 0, 0 }))
	}
	return h.warm(p)
}

// warm sends a packet until it takes the shortcut, which the second one does unless the machine stalls.
func (h *host) warm(p packet) (o outcome) {
	h.Helper()
	polltest.Until(h, "a packet takes the shortcut", func() bool {
		h.send(p)
		o = h.send(p)
		return o.taken
	})
	return o
}

// wantUsual fails if a packet takes the shortcut in one of several attempts, and returns the last outcome.
func (h *host) wantUsual(what string, p packet) (o outcome) {
	h.Helper()
	for range 3 {
		o = h.send(p)
		if o.taken {
			h.Fatalf("%s takes the shortcut", what)
		}
	}
	return o
}

// compare fails unless IPVS does the same with the last packet.
func (h *host) compare(p packet, got outcome) {
	h.Helper()
	want := h.repeat(p.with(func(p *packet) { p.tap, p.tagged = "direct", false }))
	if want.taken || !slices.Equal(got.frames, want.frames) {
		h.Fatalf("%+v\nthe shortcut sends %x\nIPVS sends         %x", p, got.frames, want.frames)
	}
}

func realServer(address string, port uint16, weight uint32) ipvs.Destination {
	return ipvs.Destination{DestKey: ipvs.DestKey{Addr: netip.MustParseAddr(address), Port: port}, Forward: ipvs.DirectRoute, Weight: weight}
}
