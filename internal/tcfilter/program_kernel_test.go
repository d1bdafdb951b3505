//go:build kernel

package tcfilter

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

var (
	vip4, client4 = netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("198.51.100.1")
	vip6, client6 = netip.MustParseAddr("2001:db8::10"), netip.MustParseAddr("2001:db8:1::1")
)

// ip returns an IP packet.
func ip(from, to netip.Addr, protocol byte, payload []byte) []byte {
	header := []byte{0x45, 0, 0, byte(20 + len(payload)), 0, 0, 0, 0, 64, protocol, 0, 0}
	if to.Is6() {
		header = []byte{0x60, 0, 0, 0, 0, byte(len(payload)), protocol, 64}
	}
	return slices.Concat(header, from.AsSlice(), to.AsSlice(), payload)
}

// segment returns a TCP header with an MSS option.
func segment(from, to uint16, flags byte, mss uint16) []byte {
	b := make([]byte, 24)
	binary.BigEndian.PutUint16(b, from)
	binary.BigEndian.PutUint16(b[2:], to)
	b[12], b[13], b[20], b[21] = 6<<4, flags, 2, 4
	binary.BigEndian.PutUint16(b[22:], mss)
	return b
}

// run returns the action, the mark and the resulting packet.
func run(t *testing.T, p *Program, packet []byte) (action int32, mark uint32, out []byte) {
	t.Helper()
	frame := append(make([]byte, 12), 0x08, 0)
	if packet[0]>>4 == 6 {
		frame[12], frame[13] = 0x86, 0xdd
	}
	o := ebpf.RunOptions{Data: append(frame, packet...), DataOut: make([]byte, 512), Context: [192]byte{}, ContextOut: new([192]byte)}
	err := p.load("test", func(prog *ebpf.Program) error {
		result, err := prog.Run(&o)
		action = int32(result)
		return err
	})
	if err != nil {
		t.Fatalf("%+v", err)
	}
	return action, binary.NativeEndian.Uint32(o.ContextOut.(*[192]byte)[offMark:]), o.DataOut[14:]
}

func TestMark(t *testing.T) {
	p := Mark([]Entry{{vip4, unix.IPPROTO_TCP, 50001, 50100, 7}, {vip6, unix.IPPROTO_TCP, 1, 65535, 8}})
	to := func(port uint16) []byte { return segment(1234, port, 2, 1460) }
	later := ip(client4, vip4, unix.IPPROTO_TCP, to(50001))
	later[7] = 1
	icmp := func(kind byte, quoted []byte) []byte { return append([]byte{kind, 0, 0, 0, 0, 0, 0, 0}, quoted...) }
	for name, tc := range map[string]struct {
		packet []byte
		want   uint32
	}{
		"first port":     {ip(client4, vip4, unix.IPPROTO_TCP, to(50001)), 7},
		"last port":      {ip(client4, vip4, unix.IPPROTO_TCP, to(50100)), 7},
		"below":          {ip(client4, vip4, unix.IPPROTO_TCP, to(50000)), 0},
		"above":          {ip(client4, vip4, unix.IPPROTO_TCP, to(50101)), 0},
		"UDP":            {ip(client4, vip4, unix.IPPROTO_UDP, to(50001)), 0},
		"other address":  {ip(vip4, client4, unix.IPPROTO_TCP, to(50001)), 0},
		"later fragment": {later, 0},
		"IPv6":           {ip(client6, vip6, unix.IPPROTO_TCP, to(65535)), 8},
		"IPv6 fragment":  {ip(client6, vip6, unix.IPPROTO_FRAGMENT, append([]byte{unix.IPPROTO_TCP, 0, 0, 1, 0, 0, 0, 0}, to(80)...)), 8},
		"ICMP error":     {ip(client4, vip4, unix.IPPROTO_ICMP, icmp(3, ip(vip4, client4, unix.IPPROTO_TCP, segment(50002, 1, 0, 0)))), 7},
		"echo request":   {ip(client4, vip4, unix.IPPROTO_ICMP, icmp(8, ip(vip4, client4, unix.IPPROTO_TCP, segment(50002, 1, 0, 0)))), 0},
		"ICMPv6 error":   {ip(client6, vip6, unix.IPPROTO_ICMPV6, icmp(2, ip(vip6, client6, unix.IPPROTO_TCP, segment(80, 1, 0, 0)))), 8},
		"truncated":      {ip(client4, vip4, unix.IPPROTO_TCP, nil), 0},
	} {
		if action, mark, _ := run(t, p, tc.packet); action != actContinue || mark != tc.want {
			t.Errorf("%s: action %d, mark %d, want mark %d", name, action, mark, tc.want)
		}
	}
}

func TestAdmit(t *testing.T) {
	p := Admit([]Entry{{Addr: vip4}, {Addr: vip6}})
	for to, want := range map[netip.Addr]int32{vip4: actContinue, vip6: actContinue, client4: actDrop, client6: actDrop} {
		if action, _, _ := run(t, p, ip(to.Next(), to, unix.IPPROTO_UDP, make([]byte, 8))); action != want {
			t.Errorf("%s: action %d, want %d", to, action, want)
		}
	}
}

func TestClampMSS(t *testing.T) {
	p := ClampMSS([]Entry{{Addr: vip4, Value: 1440}, {Addr: vip6, Value: 1388}}, 14)
	for _, tc := range []struct {
		from      netip.Addr
		flags     byte
		mss, want uint16
	}{
		{vip4, 0x12, 1460, 1440}, {vip6, 0x52, 8940, 1388}, {vip4, 0x12, 1200, 1200}, {vip4, 0x02, 1460, 1460}, {client4, 0x12, 1460, 1460},
	} {
		packet := ip(tc.from, tc.from.Next(), unix.IPPROTO_TCP, segment(80, 1234, tc.flags, tc.mss))
		_, _, out := run(t, p, packet)
		tcp := out[len(packet)-24:]
		// The checksum was 0 before, so it must compensate for the change.
		if mss, sum := binary.BigEndian.Uint16(tcp[22:]), binary.BigEndian.Uint16(tcp[16:]); mss != tc.want || sum != tc.mss-tc.want {
			t.Errorf("%+v: MSS %d, checksum %d", tc, mss, sum)
		}
	}
}
