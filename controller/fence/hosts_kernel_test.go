//go:build kernel

package fence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

// Many hosts already have an ingress discipline, for policing or created by a hypervisor. It has a single list of filters for both directions.
func TestIngressDiscipline(t *testing.T) {
	p := newPair(t)
	l, err := netlink.LinkByName("eth0")
	must(t, err)
	must(t, netlink.QdiscAdd(&netlink.Ingress{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: l.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_INGRESS}}))
	var logs strings.Builder
	f := p.open(Options{Log: slog.New(slog.NewTextHandler(&logs, nil))})
	set(t, f)
	for _, when := range []string{"guarded", "repaired", "repaired again"} {
		p.want(f, when, map[netip.Addr]bool{vip4: false, vip6: false, own4: true})
		must(t, f.Repair())
	}
	want := 1
	if _, tcx := filtertest.TCX(l); tcx { // which needs no egress hook of the discipline
		want = 0
	}
	if n := strings.Count(logs.String(), "level=WARN"); n != want || strings.Count(fmt.Sprint(f.HushError()), "discipline ingress") != want {
		t.Errorf("%v; %d warnings:\n%s", f.HushError(), n, &logs)
	}
	must(t, f.Lift("web"))
	p.want(f, "lifted", map[netip.Addr]bool{vip4: true})

	// Another program replaces it with clsact, which supports both directions.
	must(t, netlink.QdiscDel(&netlink.Ingress{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: l.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_INGRESS}}))
	must(t, f.Repair())
	if out, err := netlink.FilterList(l, netlink.HANDLE_MIN_EGRESS); err != nil || len(out) != 1 || count(t) != 1 {
		t.Errorf("%d filters at egress, %d at ingress, %v", len(out), count(t), err)
	}
}

// Drivers such as mlx4 only put the link-layer header in the linear part of the buffer. A packet socket does the same for frames that are larger than a
// page (packet_alloc_skb in net/packet/af_packet.c).
func TestHeadersInFragments(t *testing.T) {
	p := newPair(t)
	const size = 4300
	here, err := netlink.LinkByName("eth0")
	must(t, err)
	there, err := p.h.LinkByName("eth0")
	must(t, err)
	must(t, errors.Join(netlink.LinkSetMTU(here, 9000), p.h.LinkSetMTU(there, 9000)))
	must(t, netns.Set(p.client))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	must(t, errors.Join(err, netns.Set(p.here)))
	defer unix.Close(fd)
	f := p.open(Options{})
	set(t, f)

	frame := func(etherType uint16, network func(b []byte)) []byte {
		b := make([]byte, size)
		copy(b, here.Attrs().HardwareAddr)
		copy(b[6:], there.Attrs().HardwareAddr)
		binary.BigEndian.PutUint16(b[12:], etherType)
		network(b[14:])
		return b
	}
	ipv6 := func(next byte, to netip.Addr) func(b []byte) {
		return func(b []byte) {
			b[0], b[6], b[7] = 0x60, next, 255
			binary.BigEndian.PutUint16(b[4:], uint16(len(b)-40))
			copy(b[8:], own6.AsSlice())
			copy(b[24:], to.AsSlice())
			b[40] = icmp6Solicitation
			copy(b[48:], vip6.AsSlice())
		}
	}
	for what, b := range map[string][]byte{
		"ARP request": frame(unix.ETH_P_ARP, func(b []byte) {
			copy(b, []byte{0, 1, 8, 0, 6, 4, 0, 1})
			copy(b[24:], vip4.AsSlice())
		}),
		"IPv4": frame(unix.ETH_P_IP, func(b []byte) {
			b[0], b[8], b[9] = 0x45, 64, unix.IPPROTO_UDP
			binary.BigEndian.PutUint16(b[2:], uint16(len(b)))
			copy(b[16:], vip4.AsSlice())
		}),
		"IPv6":                   frame(unix.ETH_P_IPV6, ipv6(unix.IPPROTO_UDP, vip6)),
		"neighbour solicitation": frame(unix.ETH_P_IPV6, ipv6(unix.IPPROTO_ICMPV6, netip.MustParseAddr("ff02::1:ff00:10"))),
	} {
		before, err := f.Silenced("web")
		must(t, err)
		must(t, unix.Sendto(fd, b, 0, &unix.SockaddrLinklayer{Ifindex: there.Attrs().Index, Halen: 6}))
		// The other end of a veth receives it when the call returns, or with the next softirq.
		if !p.answers(own4, patience, nil) {
			t.Fatalf("%s: the cable is cut\n%s", what, p.state())
		}
		if after, err := f.Silenced("web"); err != nil || after != before+1 {
			t.Errorf("%s: %d dropped, %v", what, after-before, err)
		}
	}
}
