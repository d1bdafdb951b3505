//go:build kernel

package handshake

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

var (
	vip4, client4 = netip.MustParseAddrPort("10.0.0.100:80"), netip.MustParseAddrPort("198.18.0.1:40000")
	vip6, client6 = netip.MustParseAddrPort("[fd00::100]:80"), netip.MustParseAddrPort("[2001:db8::1]:40000")
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cable injects frames into eth0 of a new network namespace. The kernel has processed each when the call returns.
type cable struct {
	t    testing.TB
	fd   int
	to   unix.SockaddrLinklayer
	eth0 netlink.Link
}

func newCable(t testing.TB) *cable {
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	ns, err := netns.New()
	must(t, err)
	t.Cleanup(func() { _ = ns.Close() })
	must(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "wire"}))
	c := &cable{t: t}
	c.eth0, err = netlink.LinkByName("eth0")
	must(t, err)
	wire, err := netlink.LinkByName("wire")
	must(t, errors.Join(err, netlink.LinkSetUp(c.eth0), netlink.LinkSetUp(wire)))
	c.to.Ifindex = wire.Attrs().Index
	c.fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	t.Cleanup(func() { _ = unix.Close(c.fd) })
	must(t, unix.SetsockoptInt(c.fd, unix.SOL_PACKET, unix.PACKET_QDISC_BYPASS, 1))
	return c
}

func (c *cable) frame(from, to netip.AddrPort, flags byte, ack uint32) []byte {
	be := binary.BigEndian
	tcp := be.AppendUint32(be.AppendUint32(be.AppendUint16(be.AppendUint16(nil, from.Port()), to.Port()), 1), ack)
	tcp = append(tcp, 5<<4, flags, 0xff, 0xff, 0, 0, 0, 0)
	link := slices.Concat(c.eth0.Attrs().HardwareAddr, net.HardwareAddr{2, 0, 0, 0, 0, 1})
	if to.Addr().Is6() {
		return slices.Concat(link, []byte{0x86, 0xdd, 0x60, 0, 0, 0, 0, 20, unix.IPPROTO_TCP, 64},
			from.Addr().AsSlice(), to.Addr().AsSlice(), tcp)
	}
	ip := slices.Concat([]byte{0x45, 0, 0, 40, 0, 0, 0, 0, 64, unix.IPPROTO_TCP, 0, 0}, from.Addr().AsSlice(), to.Addr().AsSlice())
	var sum uint32
	for word := range slices.Chunk(ip, 2) {
		sum += uint32(be.Uint16(word))
	}
	be.PutUint16(ip[10:], ^uint16(sum+sum>>16))
	return slices.Concat(link, []byte{8, 0}, ip, tcp)
}

func (c *cable) send(frame []byte) { must(c.t, unix.Sendto(c.fd, frame, 0, &c.to)) }

func openWatcher(t testing.TB) *Watcher {
	w, err := Open(bothVIPs) // without Watch, because the first clients arrive before it
	must(t, err)
	return w
}

// finish scans until every slot is free.
func finish(t *testing.T, w *Watcher) (out []Outcome) {
	for range replyScans + 1 {
		out = w.Scan(time.Now(), out)
	}
	if i := slices.IndexFunc(w.buckets[:], func(b bucket) bool { return b.tags != [2]uint32{} }); i >= 0 {
		t.Errorf("bucket %d is still in use", i)
	}
	if *w.counts != (portCounts{}) {
		t.Error("a port is still counted")
	}
	return out
}

func TestOutcomes(t *testing.T) {
	if size := unsafe.Sizeof(bucket{}); size != bucketSize {
		t.Fatalf("a bucket has %d bytes", size)
	}
	c := newCable(t)
	filtertest.DropCapabilities(t)
	w := openWatcher(t)
	defer w.Close()
	const data, fin = flagACK | flagPSH, flagACK | flagFIN
	type segment struct {
		flags byte
		ack   uint32
	}
	syn, ack := segment{flagSYN, 0}, segment{flagACK, 1<<32 - 5} // the numbers wrap around
	request := segment{data, ack.ack}
	for _, tt := range []struct {
		name     string
		segments []segment
		want     string
	}{
		{"served", []segment{syn, ack, request, {flagACK, 500}, {fin, 501}}, "connected replied"},
		{"a forged SYN", []segment{syn}, "!connected"},
		{"replies are lost", []segment{syn, syn}, "!connected/repeated"},
		{"a scanner", []segment{syn, {flagRST, 0}}, ""},
		{"a check that only connects", []segment{syn, ack, {fin, ack.ack}, {flagACK, ack.ack + 1}}, "connected"},
		{"the program hangs", []segment{syn, ack, request, {fin, ack.ack}}, "connected !replied"},
		{"the program closes without a reply", []segment{syn, ack, request, {fin, ack.ack + 1}}, "connected !replied"},
		{"a long poll", []segment{syn, ack, request}, "connected"},
		{"the client closes its side first", []segment{syn, ack, request, {fin, ack.ack}, {flagACK, 500}}, "connected replied"},
		{"the client resets after the reply", []segment{syn, ack, request, {flagRST | flagACK, 500}}, "connected replied"},
		{"an older connection", []segment{ack, request, {fin, ack.ack}}, ""},
	} {
		for _, ends := range [][2]netip.AddrPort{{client4, vip4}, {client6, vip6}} {
			for _, s := range tt.segments {
				c.send(c.frame(ends[0], ends[1], s.flags, s.ack))
			}
			var got []string
			for _, o := range finish(t, w) {
				got = append(got, map[bool]string{false: "!"}[o.OK]+[]string{"connected", "replied"}[o.Stage]+
					map[bool]string{true: "/repeated"}[o.Repeated])
				if o.Client != ends[0] || o.VIP != ends[1] {
					t.Errorf("%s: got %s to %s", tt.name, o.Client, o.VIP)
				}
			}
			if strings.Join(got, " ") != tt.want {
				t.Errorf("%s at %s: got %q, want %q", tt.name, ends[1], got, tt.want)
			}
		}
	}

	c.send(c.frame(client4, netip.MustParseAddrPort("10.0.0.5:22"), flagSYN, 0))
	c.send(c.frame(client6, vip6, flagSYN, 0))
	must(t, w.Watch(map[netip.Addr]bool{vip4.Addr(): true}))
	if got := finish(t, w); len(got) > 0 {
		t.Errorf("outcomes at addresses that are not watched: %+v", got)
	}
}

func TestFloodDisplacesNoPreferredClient(t *testing.T) {
	c := newCable(t)
	w := openWatcher(t)
	defer w.Close()
	for _, ends := range [][2]netip.AddrPort{{client4, vip4}, {client6, vip6}} {
		w.Prefer(ends[0].Addr())
		for i := range 8 * buckets {
			c.send(c.frame(netip.MustParseAddrPort(fmt.Sprintf("198.19.%d.%d:1", i>>8, i&255)), vip4, flagSYN, 0))
		}
		c.send(c.frame(ends[0], ends[1], flagSYN, 0))
		c.send(c.frame(ends[0], ends[1], flagACK, 1))
		got := finish(t, w)
		sampled := slices.ContainsFunc(got, func(o Outcome) bool { return o.OK && o.Client == ends[0] })
		if len(got) > buckets+1 || len(got) < buckets*9/10 || !sampled {
			t.Errorf("%d outcomes for %d buckets, or none for %s", len(got), buckets, ends[0])
		}
	}
}

// The filter is replaced when the families of the addresses change, also during a handshake.
func TestFamilies(t *testing.T) {
	c := newCable(t)
	filtertest.DropCapabilities(t)
	w := openWatcher(t)
	defer w.Close()
	both := map[netip.Addr]bool{vip4.Addr(): true, vip6.Addr(): true}
	for _, ends := range [][2]netip.AddrPort{{client4, vip4}, {client6, vip6}} {
		must(t, w.Watch(map[netip.Addr]bool{ends[1].Addr(): true}))
		c.send(c.frame(client4, vip4, flagSYN, 0))
		c.send(c.frame(client6, vip6, flagSYN, 0))
		c.send(c.frame(ends[0], ends[1], flagACK, 1))
		must(t, w.Watch(both))
		c.send(c.frame(ends[0], ends[1], flagACK, 500))
		if got := finish(t, w); len(got) != 2 || !got[0].OK || !got[1].OK || got[0].VIP != ends[1] {
			t.Errorf("at %s: %+v", ends[1], got)
		}
	}
}
