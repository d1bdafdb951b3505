//go:build kernel

package dnat

import (
	"bytes"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

func TestPackets(t *testing.T) {
	ft.DropCapabilities(t)
	n, err := Open(spec.DefaultCheckMark, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer n.release()
	load := func(p *tcfilter.Program) *tcfilter.Instance {
		in, err := p.Load("test", true)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(in.Close)
		return in
	}
	leaving, arriving := load(n.leaving), load(n.arriving)
	for i := range ft.Forms { // a later fragment follows its first one
		f := &ft.Forms[i]
		vip, own, server := f.Addresses()
		mark, err := n.mark(vip)
		if err != nil {
			t.Fatal(err)
		}
		const tcp = unix.IPPROTO_TCP
		syn := ft.Segment(firstPort+uint16(i), 80, 2, 1460)
		request := func(to netip.Addr) []byte { return f.Frame(own, to, tcp, syn) }
		reply := func(from netip.Addr) []byte {
			return f.Frame(from, own, tcp, ft.Segment(80, firstPort+uint16(i), 0x12, 1460))
		}
		failure := func(from, to netip.Addr) []byte {
			icmp, payload := f.Unreachable(f.Packet(own, to, tcp, syn[:8]))
			return f.Frame(from, own, icmp, payload)
		}
		for _, tc := range []struct {
			name        string
			program     *tcfilter.Instance
			mark        uint32
			frame, want []byte
			whole       bool // not for later fragments
		}{
			{"mark without a VIP", leaving, mark - 2, request(server), request(server), false},
			{"request", leaving, mark, request(server), request(vip), false},
			{"request on a second interface", leaving, mark, request(vip), request(vip), false},
			{"reply", arriving, 0, reply(vip), reply(server), false},
			{"error from the VIP", arriving, 0, failure(vip, vip), failure(server, server), true},
			{"error from a router", arriving, 0, failure(own.Next(), vip), failure(own.Next(), server), true},
			{"another connection from the port", leaving, 0, request(vip), request(vip), false},
			{"its reply", arriving, 0, reply(vip), reply(vip), true},
		} {
			if running := tc.name == "reply"; !f.Later && (running || tc.name == "its reply") {
				if got := ft.Run(t, arriving.Program, request(vip), 0); (got.Action == tcfilter.Drop) != running {
					t.Errorf("%s: a request that returns before the %s has the action %d", f.Name, tc.name, got.Action)
				}
			}
			got := ft.Run(t, tc.program.Program, tc.frame, tc.mark)
			if got.Action != tcfilter.Continue || !(tc.whole && f.Later) && !bytes.Equal(got.Frame, tc.want) {
				t.Errorf("%s, %s: action %d\ngot  %x\nwant %x", f.Name, tc.name, got.Action, got.Frame, tc.want)
			}
		}
	}
}
