// Package filtertest has the packets that every BPF filter must understand, and stand-ins for the filters of other applications.
package filtertest

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/checksum"
)

// Addresses of test packets.
var (
	VIP4, Client4, Server4 = netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("192.0.2.21")
	VIP6, Client6, Server6 = netip.MustParseAddr("2001:db8::10"), netip.MustParseAddr("2001:db8:1::1"), netip.MustParseAddr("2001:db8::21")
)

// Form is one way to put headers before a transport header.
type Form struct {
	Name  string
	IPv6  bool
	Later bool // a fragment after the first: its payload is not a transport header

	tags       []uint16
	options    int    // bytes of IPv4 options
	extensions []byte // IPv6 extension headers
	fragment   uint16 // offset and flags
}

// Forms are the headers that all filters are tested with.
var Forms = []Form{
	{Name: "IPv4"},
	{Name: "IPv4 options", options: 40},
	{Name: "IPv4 first fragment", fragment: 0x2000},
	{Name: "IPv4 later fragment", fragment: 185, Later: true},
	{Name: "IPv4 VLAN", tags: []uint16{unix.ETH_P_8021Q}},
	{Name: "IPv4 two VLAN tags", tags: []uint16{unix.ETH_P_8021AD, unix.ETH_P_8021Q}, options: 4},
	{Name: "IPv6", IPv6: true},
	{Name: "IPv6 hop-by-hop options", IPv6: true, extensions: []byte{unix.IPPROTO_HOPOPTS}},
	{Name: "IPv6 destination options", IPv6: true, extensions: []byte{unix.IPPROTO_DSTOPTS}},
	{Name: "IPv6 first fragment", IPv6: true, extensions: []byte{unix.IPPROTO_FRAGMENT}, fragment: 1},
	{Name: "IPv6 later fragment", IPv6: true, extensions: []byte{unix.IPPROTO_HOPOPTS, unix.IPPROTO_FRAGMENT}, fragment: 1448, Later: true},
	{Name: "IPv6 all extension headers", IPv6: true, fragment: 1, extensions: []byte{
		unix.IPPROTO_HOPOPTS, unix.IPPROTO_DSTOPTS, unix.IPPROTO_ROUTING, unix.IPPROTO_FRAGMENT, unix.IPPROTO_AH, unix.IPPROTO_DSTOPTS}},
	{Name: "IPv6 VLAN", IPv6: true, tags: []uint16{unix.ETH_P_8021Q}, extensions: []byte{unix.IPPROTO_DSTOPTS}},
}

// Each runs a subtest for each form, on Ethernet and, unless it has VLAN tags, on other links.
func Each(t *testing.T, test func(t *testing.T, f *Form, ethernet bool)) {
	for i := range Forms {
		f := &Forms[i]
		t.Run(f.Name, func(t *testing.T) { test(t, f, true) })
		if f.tags == nil {
			t.Run(f.Name+" on another link", func(t *testing.T) { test(t, f, false) })
		}
	}
}

// Addresses returns the addresses of the form's family.
func (f *Form) Addresses() (vip, client, server netip.Addr) {
	if f.IPv6 {
		return VIP6, Client6, Server6
	}
	return VIP4, Client4, Server4
}

// Frame returns an Ethernet frame with an IP packet.
func (f *Form) Frame(from, to netip.Addr, protocol byte, payload []byte) []byte {
	if f.IPv6 {
		return f.Link(unix.ETH_P_IPV6, f.Packet(from, to, protocol, payload))
	}
	return f.Link(unix.ETH_P_IP, f.Packet(from, to, protocol, payload))
}

// Link returns an Ethernet frame with the form's tags.
func (f *Form) Link(etherType uint16, payload []byte) []byte {
	b := make([]byte, 12)
	for _, tag := range f.tags {
		b = append(binary.BigEndian.AppendUint16(b, tag), 0, 0)
	}
	return append(binary.BigEndian.AppendUint16(b, etherType), payload...)
}

// Packet returns an IP packet. The checksums of IPv4, TCP and ICMPv6 are correct.
func (f *Form) Packet(from, to netip.Addr, protocol byte, payload []byte) []byte {
	addresses := slices.Concat(from.AsSlice(), to.AsSlice())
	payload = slices.Clone(payload)
	if at, ok := map[byte]int{unix.IPPROTO_TCP: 16, unix.IPPROTO_ICMPV6: 2}[protocol]; ok && !f.Later && len(payload) >= at+2 {
		pseudo := binary.BigEndian.AppendUint16([]byte{0, protocol}, uint16(len(payload)))
		binary.BigEndian.PutUint16(payload[at:], checksum.Internet(addresses, pseudo, payload))
	}
	if !f.IPv6 {
		b := slices.Concat([]byte{0x45 + byte(f.options/4), 0, 0, 0, 0, 7, 0, 0, 64, protocol, 0, 0}, addresses, make([]byte, f.options))
		binary.BigEndian.PutUint16(b[2:], uint16(len(b)+len(payload)))
		binary.BigEndian.PutUint16(b[6:], f.fragment)
		binary.BigEndian.PutUint16(b[10:], checksum.Internet(b))
		return append(b, payload...)
	}
	for _, kind := range slices.Backward(f.extensions) {
		header := append([]byte{protocol, 2}, make([]byte, 22)...)
		if kind == unix.IPPROTO_FRAGMENT {
			header = []byte{protocol, 0, byte(f.fragment >> 8), byte(f.fragment), 0, 0, 0, 7}
		}
		if kind == unix.IPPROTO_AH {
			header[1] = 4
		}
		protocol, payload = kind, append(header, payload...)
	}
	return slices.Concat([]byte{0x60, 0, 0, 0, byte(len(payload) >> 8), byte(len(payload)), protocol, 255}, addresses, payload)
}

// Segment returns a TCP header with an MSS option.
func Segment(from, to uint16, flags byte, mss uint16) []byte {
	b := make([]byte, 24)
	binary.BigEndian.PutUint16(b, from)
	binary.BigEndian.PutUint16(b[2:], to)
	b[12], b[13], b[20], b[21] = 6<<4, flags, 2, 4
	binary.BigEndian.PutUint16(b[22:], mss)
	return b
}

// Unreachable returns an ICMP error that quotes a packet.
func (f *Form) Unreachable(quoted []byte) (protocol byte, payload []byte) {
	if f.IPv6 {
		return unix.IPPROTO_ICMPV6, append([]byte{1, 4, 0, 0, 0, 0, 0, 0}, quoted...)
	}
	return unix.IPPROTO_ICMP, append([]byte{3, 3, 0, 0, 0, 0, 0, 0}, quoted...)
}

// Result is what a program has done with a frame.
type Result struct {
	Action int32
	Mark   uint32
	Frame  []byte
}

// Run runs a program with a frame and its firewall mark.
func Run(t *testing.T, p *ebpf.Program, frame []byte, mark uint32) Result {
	t.Helper()
	const offMark = 8 // in struct __sk_buff
	var in, out [192]byte
	binary.NativeEndian.PutUint32(in[offMark:], mark)
	o := ebpf.RunOptions{Data: frame, DataOut: make([]byte, 1024), Context: in, ContextOut: &out}
	action, err := p.Run(&o)
	if err != nil {
		t.Fatal(err)
	}
	return Result{int32(action), binary.NativeEndian.Uint32(out[offMark:]), o.DataOut[:len(frame)]}
}
