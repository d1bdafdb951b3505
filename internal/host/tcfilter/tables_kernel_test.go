//go:build kernel

package tcfilter

import (
	"bytes"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

const tcp = unix.IPPROTO_TCP

// loadBoth loads a program for both kinds of links, with the capabilities of a container.
func loadBoth(t *testing.T, p *Program) map[bool]*ebpf.Program {
	t.Helper()
	ft.DropCapabilities(t)
	out := make(map[bool]*ebpf.Program)
	for _, ethernet := range []bool{true, false} {
		in, err := p.Load("test", ethernet)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(in.Close)
		out[ethernet] = in.Program
	}
	return out
}

func TestMark(t *testing.T) {
	programs := loadBoth(t, Mark([]Entry{{ft.VIP4, tcp, 50001, 51000, 7}, {ft.VIP6, tcp, 50001, 51000, 7}}, keptMark))
	ft.Each(t, func(t *testing.T, f *ft.Form, ethernet bool) {
		vip, client, _ := f.Addresses()
		to := func(port uint16) []byte { return ft.Segment(1234, port, 2, 1460) }
		icmp, failure := f.Unreachable(f.Packet(vip, client, tcp, ft.Segment(50002, 1, 0, 0)))
		for _, tc := range []struct {
			name  string
			frame []byte
			want  uint32
		}{
			{"first port", f.Frame(client, vip, tcp, to(50001)), 7},
			{"port in a block", f.Frame(client, vip, tcp, to(50500)), 7},
			{"last port", f.Frame(client, vip, tcp, to(51000)), 7},
			{"below", f.Frame(client, vip, tcp, to(50000)), 0},
			{"above", f.Frame(client, vip, tcp, to(51001)), 0},
			{"UDP", f.Frame(client, vip, unix.IPPROTO_UDP, to(50001)), 0},
			{"other address", f.Frame(vip, client, tcp, to(50001)), 0},
			{"ICMP error", f.Frame(client, vip, icmp, failure), 7},
			{"echo request", f.Frame(client, vip, icmp, append([]byte{128}, failure[1:]...)), 0},
			{"truncated", f.Frame(client, vip, tcp, nil), 0},
		} {
			if f.Later {
				tc.want = 0
			}
			if got := ft.Run(t, programs[ethernet], tc.frame, 0); got.Action != Continue || got.Mark != tc.want {
				t.Errorf("%s: action %d, mark %d, want mark %d", tc.name, got.Action, got.Mark, tc.want)
			}
		}
	})
}

func TestClosedAddress(t *testing.T) {
	programs := loadBoth(t, Mark([]Entry{Closed(ft.VIP4), Closed(ft.VIP6), {ft.VIP4, tcp, 80, 80, 0}, {ft.VIP6, tcp, 80, 80, 0}}, keptMark))
	ft.Each(t, func(t *testing.T, f *ft.Form, ethernet bool) {
		vip, client, server := f.Addresses()
		to := func(port uint16) []byte { return ft.Segment(1234, port, 2, 1460) }
		icmp, failure := f.Unreachable(f.Packet(vip, client, tcp, ft.Segment(80, 1, 0, 0)))
		for _, tc := range []struct {
			name  string
			frame []byte
			want  int32
		}{
			{"the service", f.Frame(client, vip, tcp, to(80)), Continue},
			{"another port", f.Frame(client, vip, tcp, to(22)), Drop},
			{"from the data port of FTP", f.Frame(client, vip, tcp, ft.Segment(20, 80, 2, 1460)), Drop},
			{"without ports", f.Frame(client, vip, tcp, nil), Drop},
			{"without ports, to another address", f.Frame(client, server, tcp, nil), Continue},
			{"an incomplete extension header", f.Frame(client, vip, unix.IPPROTO_DSTOPTS, []byte{tcp, 0, 0, 0}), Drop},
			{"another protocol", f.Frame(client, vip, unix.IPPROTO_UDP, to(80)), Drop},
			{"another address", f.Frame(client, server, tcp, to(22)), Continue},
			{"ICMP error", f.Frame(client, vip, icmp, failure), Continue},
			{"echo request", f.Frame(client, vip, icmp, append([]byte{128}, failure[1:]...)), Continue},
		} {
			if f.Later {
				tc.want = Continue
			}
			if got := ft.Run(t, programs[ethernet], tc.frame, 5); got.Action != tc.want || got.Mark != 5 {
				t.Errorf("%s: action %d, mark %d, want action %d and the mark unchanged", tc.name, got.Action, got.Mark, tc.want)
			}
		}
	})
}

func TestAdmit(t *testing.T) {
	programs := loadBoth(t, Admit([]Entry{{Addr: ft.VIP4}, {Addr: ft.VIP6}}))
	ft.Each(t, func(t *testing.T, f *ft.Form, ethernet bool) {
		vip, client, server := f.Addresses()
		for _, tc := range []struct {
			name  string
			frame []byte
			want  int32
		}{
			{"VIP", f.Frame(client, vip, unix.IPPROTO_UDP, make([]byte, 8)), Continue},
			{"other address", f.Frame(client, server, unix.IPPROTO_UDP, make([]byte, 8)), Drop},
			{"not IP", f.Link(unix.ETH_P_ARP, make([]byte, 28)), Drop},
		} {
			if got := ft.Run(t, programs[ethernet], tc.frame, 0); got.Action != tc.want {
				t.Errorf("%s: action %d, want %d", tc.name, got.Action, tc.want)
			}
		}
	})
}

func TestClampMSS(t *testing.T) {
	programs := loadBoth(t, ClampMSS([]Entry{{Addr: ft.VIP4, Value: 1388}, {Addr: ft.VIP6, Value: 1388}}))
	ft.Each(t, func(t *testing.T, f *ft.Form, ethernet bool) {
		for _, tc := range []struct {
			name      string
			fromVIP   bool
			flags     byte
			mss, want uint16
		}{
			{"SYN-ACK", true, 0x12, 1460, 1388},
			{"with ECN", true, 0x52, 8940, 1388},
			{"small already", true, 0x12, 1200, 1200},
			{"SYN", true, 0x02, 1460, 1460},
			{"other address", false, 0x12, 1460, 1460},
		} {
			from, client, server := f.Addresses()
			if !tc.fromVIP {
				from = server
			}
			if f.Later {
				tc.want = tc.mss
			}
			frame := func(mss uint16) []byte { return f.Frame(from, client, tcp, ft.Segment(80, 1234, tc.flags, mss)) }
			if got := ft.Run(t, programs[ethernet], frame(tc.mss), 0); got.Action != Continue || !bytes.Equal(got.Frame, frame(tc.want)) {
				t.Errorf("%s: action %d\ngot  %x\nwant %x", tc.name, got.Action, got.Frame, frame(tc.want))
			}
		}
	})
}

const keptMark = 0xd2007fff

// The filter against floods may run first, and its mark must reach IPVS.
func TestMarkKeepsOneMark(t *testing.T) {
	p := loadBoth(t, Mark([]Entry{{ft.VIP4, tcp, 80, 81, 7}}, keptMark))[true]
	frame := ft.Forms[0].Frame(ft.Client4, ft.VIP4, tcp, ft.Segment(40000, 80, 0x10, 0))
	for before, want := range map[uint32]uint32{0: 7, 5: 7, keptMark: keptMark} {
		if got := ft.Run(t, p, frame, before).Mark; got != want {
			t.Errorf("mark %#x: got %#x, want %#x", before, got, want)
		}
	}
}
