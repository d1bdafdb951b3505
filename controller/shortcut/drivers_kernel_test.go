//go:build kernel

package shortcut

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// reattach replaces the ingress program, and lists the interfaces again.
func (h *host) reattach(ingress func(*tcfilter.Writer) asm.Instructions) Status {
	h.runner.filters.arriving = tcfilter.NewProgram(ingress)
	h.runner.attachedFor = nil
	return h.refresh()
}

// verifiedByCard returns the ingress program for packets whose checksums a card has verified, which a tap cannot express.
func (h *host) verifiedByCard(w *tcfilter.Writer) asm.Instructions {
	w.Add(asm.Mov.Reg(regPacket, asm.R1), asm.Mov.Imm(asm.R2, unix.BPF_CSUM_LEVEL_INC), asm.FnCsumLevel.Call(), asm.Mov.Reg(asm.R1, regPacket))
	return h.runner.tables.ingress(w)
}

func TestSegmentsMergedByTheCard(t *testing.T) {
	for _, checksum := range []string{"unverified", "verified"} {
		t.Run(checksum, func(t *testing.T) {
			h := newHost(t)
			if checksum == "verified" {
				h.reattach(h.verifiedByCard)
			}
			for _, vip := range []netip.Addr{vip4, vip6} {
				single := flowTo(vip, 80, 1).with(func(p *packet) { p.size = 1400 })
				parsed := single.with(func(p *packet) { p.size, p.segment = 4000, 1400 })
				unparsed := parsed.with(func(p *packet) { p.unparsed = true })
				h.connect(single)
				o := h.wantUsual("an unparsed packet", unparsed)
				if len(o.frames) != 3 {
					t.Errorf("%s: the packet leaves in %d segments", vip, len(o.frames))
				}
				h.compare(unparsed, o)
				h.warm(parsed)
				h.warm(single)
			}
		})
	}
}

// Some cards supply the sum of a merged packet instead of verifying it.
func TestSegmentsSummedByTheCard(t *testing.T) {
	const redirect = 7 // TC_ACT_REDIRECT
	p, f := newStepper(t), flowTo(vip4, 80, 1).with(func(p *packet) { p.size = 1000 })
	takes := func(segment uint32) bool {
		if !p.learns(f, func(_, last []byte) { p.run(p.egress, toServer(last, 63), p.link, 0) }) {
			t.Fatal("the flow does not take the shortcut")
		}
		var context [offSegment/4 + 1]uint32
		context[offIfindex/4], context[offSegment/4] = p.link, segment
		action, err := p.ingress.Run(&ebpf.RunOptions{Data: f.frame(99), Context: context, Flags: unix.BPF_F_TEST_SKB_CHECKSUM_COMPLETE})
		if errors.Is(err, unix.EINVAL) {
			t.Skip("this kernel cannot sum a test packet")
		}
		p.must(err)
		return action == redirect
	}
	polltest.Until(t, "a single segment takes the shortcut", func() bool { return takes(0) })
	if takes(500) {
		t.Error("merged segments take the shortcut")
	}
}

// addCable adds an interface, and returns a function that delivers a frame there with only its Ethernet header readable in place, as
// drivers such as mlx4 do. A packet socket does that for frames that are larger than a page.
func (h *host) addCable() (deliver func(frame []byte)) {
	h.ip("link add eth2 address 02:00:00:00:00:01 mtu 9000 up type veth peer name cable mtu 9000\nlink set cable up\n" +
		"address add 10.0.2.1/24 dev eth2\nlink set eth0 mtu 9000")
	cable, err := net.InterfaceByName("cable")
	h.must(err)
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	h.must(err)
	h.Cleanup(func() { _ = unix.Close(fd) })
	return func(frame []byte) {
		h.must(unix.Sendto(fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: cable.Index, Halen: 6}))
	}
}

// largePackets returns a packet of each form that exceeds a page.
func largePackets() map[form]packet {
	packets := make(map[form]packet)
	for _, vip := range []netip.Addr{vip4, vip6} {
		p := flowTo(vip, 80, 1).with(func(p *packet) { p.size = 5000 })
		packets[form{vip.Is6(), unix.IPPROTO_TCP}] = p
		packets[form{vip.Is6(), unix.IPPROTO_UDP}] = p.with(overUDP)
	}
	return packets
}

func TestHeadersInFragments(t *testing.T) {
	h := newHost(t)
	deliver := h.addCable()
	h.reattach(h.runner.tables.ingress)
	for f, p := range largePackets() {
		h.send(p.withFlags(tcpSYN))
		before := h.taken()
		for i := uint16(0); h.taken() == before; i++ {
			if i == 100 {
				t.Fatalf("%+v: no packet takes the shortcut", f)
			}
			deliver(p.frame(i))
		}
	}
}

func TestOnlyHeadersArePulled(t *testing.T) {
	h := newHost(t)
	deliver, tables := h.addCable(), h.runner.tables
	h.reattach(func(out *tcfilter.Writer) asm.Instructions { // sets control.ports[N] for a packet with N readable bytes
		w := writer{out, tables}
		w.Add(asm.Mov.Reg(regPacket, asm.R1))
		w.pullHeaders()
		w.Add(asm.Sub.Reg(regEnd, regFrame), asm.And.Imm(regEnd, 0xff))
		w.pointTo(asm.R1, unsafe.Offsetof(control{}.ports), regEnd, 0)
		w.Add(asm.StoreImm(asm.R1, 0, 1, asm.Byte), asm.Mov.Reg(asm.R1, regPacket).WithSymbol("unusual"))
		w.Parse(tcfilter.Parts{IP: func(*tcfilter.Family) { w.Return(tcfilter.Continue) }})
		return w.End(tcfilter.Continue)
	})
	for f, p := range largePackets() {
		tables.control.ports[f.end()] = 0
		polltest.Until(t, "exactly the headers are readable", func() bool {
			deliver(p.frame(1))
			return tables.control.ports[f.end()] == 1
		})
	}
}

func TestTunnelDevices(t *testing.T) {
	const tunnel = "link add vx0 up type vxlan id 1 dstport 4789\n"
	const server = "\nneighbour del 10.0.1.13 dev eth1\nneighbour add 10.0.1.13 lladdr 02:00:00:00:00:13 dev up0"
	for _, tc := range []struct {
		name, links, vipLink string
		want                 []string
	}{
		{"the VIP's interface", "link add up0 up type vxlan id 1 dstport 4789", "up0", []string{"interface up0 is a tunnel"}},
		{"a VLAN on one", tunnel + "link add link vx0 name up0 up type vlan id 5", "up0",
			[]string{"interface up0 receives packets from the tunnel vx0"}},
		{"a bridge with one", tunnel + "link add up0 up type bridge\nlink set vx0 master up0", "up0",
			[]string{"interface up0 receives packets from the tunnel vx0"}},
		{"a real server's interface", "link add up0 up type vxlan id 1 dstport 4789" + server, "eth0", []string{"interface up0 is a tunnel"}},
		{"the interface of both", "link add up0 up type vxlan id 1 dstport 4789" + server, "up0", []string{"interface up0 is a tunnel"}},
		{"an unrelated one", "link add up0 up type vxlan id 1 dstport 4789", "eth0", nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := newHost(t)
			h.ip(tc.links + "\naddress add 10.0.3.1/24 dev up0")
			h.file.Director.Interface = tc.vipLink
			if got := h.reattach(h.runner.tables.ingress).Obstacles; !slices.Equal(got, tc.want) {
				t.Errorf("obstacles: %q, want %q", got, tc.want)
			}
			for _, l := range slices.Concat(h.runner.filters.ingress.Links(), h.runner.filters.egress.Links()) {
				if name := l.Attrs().Name; name == "up0" || name == "vx0" {
					t.Errorf("a program runs on %s", name)
				}
			}
			h.connect(flowTo(vip4, 80, 1))
		})
	}
}
