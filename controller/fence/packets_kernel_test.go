//go:build kernel

package fence

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

func TestPackets(t *testing.T) {
	fence := newPair(t).open(Options{})
	must(t, fence.Set(nil, all))
	must(t, fence.Hush("web", time.Hour))
	ft.DropCapabilities(t)
	arriving, leaving := make(map[bool]*tcfilter.Instance), make(map[bool]*tcfilter.Instance)
	for _, ethernet := range []bool{true, false} {
		for p, to := range map[*tcfilter.Program]map[bool]*tcfilter.Instance{fence.arriving: arriving, fence.leaving: leaving} {
			in, err := p.Load("test", ethernet)
			must(t, err)
			t.Cleanup(in.Close)
			to[ethernet] = in
		}
	}
	ft.Each(t, func(t *testing.T, f *ft.Form, ethernet bool) {
		vip, client, server := f.Addresses()
		request := func(target netip.Addr) []byte {
			if f.IPv6 {
				solicitation := slices.Concat([]byte{icmp6Solicitation, 0, 0, 0, 0, 0, 0, 0}, target.AsSlice())
				return f.Frame(client, netip.MustParseAddr("ff02::1:ff00:10"), unix.IPPROTO_ICMPV6, solicitation)
			}
			return f.Link(unix.ETH_P_ARP, slices.Concat([]byte{0, 1, 8, 0, 6, 4, 0, 1}, make([]byte, 16), target.AsSlice()))
		}
		segment := func(from, to netip.Addr, flags byte) []byte {
			return f.Frame(from, to, unix.IPPROTO_TCP, ft.Segment(1, 2, flags, 0))
		}
		abort := ft.Segment(1, 2, tcpRST|tcpACK, 0)
		abort[offSequence+3] = 1
		for _, tc := range []struct {
			name    string
			program *tcfilter.Instance
			frame   []byte
			drop    bool
		}{
			{"to the VIP", arriving[ethernet], segment(client, vip, tcpACK), true},
			{"to the host", arriving[ethernet], segment(client, server, tcpACK), false},
			{"request for the VIP", arriving[ethernet], request(vip), !f.IPv6 || !f.Later},
			{"request for the host", arriving[ethernet], request(server), false},
			{"reset from the VIP", leaving[ethernet], segment(vip, client, tcpRST), !f.Later},
			{"reset with ACK", leaving[ethernet], f.Frame(vip, client, unix.IPPROTO_TCP, abort), false},
			{"refusal without a lease", leaving[ethernet], segment(vip, client, tcpRST|tcpACK), !f.Later},
			{"ACK", leaving[ethernet], segment(vip, client, tcpACK), false},
			{"reset from the host", leaving[ethernet], segment(server, client, tcpRST), false},
		} {
			want := map[bool]int32{true: tcfilter.Drop, false: tcfilter.Continue}[tc.drop]
			if got := ft.Run(t, tc.program.Program, tc.frame, 0).Action; got != want {
				t.Errorf("%s: action %d", tc.name, got)
			}
		}
	})
}

func TestMoreAddressesThanReserved(t *testing.T) {
	p := newPair(t)
	f := p.open(Options{})
	must(t, f.Set([]string{"eth0"}, map[netip.Addr]string{vip4: "web"}))
	many := maps.Clone(all)
	for a := netip.MustParseAddr("10.0.0.1"); len(many) <= 2*minAddresses; a = a.Next() {
		many[a] = "web"
	}
	must(t, f.Set([]string{"eth0"}, many))
	p.want(f, "grown", map[netip.Addr]bool{vip4: false, vip6: false})
	must(t, f.Lift("web"))
	p.want(f, "lifted", map[netip.Addr]bool{vip4: true})
}

// The quick part finds a group by the last 16 bits of an address, which addresses of other groups, and unguarded ones, can share.
func TestAddressesWithEqualHints(t *testing.T) {
	fence := newPair(t).open(Options{})
	open, silent := netip.MustParseAddr("10.1.0.7"), netip.MustParseAddr("10.2.0.7")
	silent6, unguarded := netip.MustParseAddr("2001:db8::7"), netip.MustParseAddr("10.3.0.7")
	for _, groups := range []map[netip.Addr]string{
		{open: "open"},
		{open: "open", silent: "silent"},
		{open: "open", silent6: "silent"},
		{silent: "silent"},
		{open: "open"},
	} {
		must(t, errors.Join(fence.Set(nil, groups), fence.Lift("open")))
		in, err := fence.arriving.Load("test", true)
		must(t, err)
		t.Cleanup(in.Close)
		for _, to := range []netip.Addr{open, silent, silent6, unguarded} {
			form := ft.Form{IPv6: to.Is6()}
			_, client, _ := form.Addresses()
			frame := form.Frame(client, to, unix.IPPROTO_TCP, ft.Segment(1, 2, tcpACK, 0))
			if dropped := ft.Run(t, in.Program, frame, 0).Action == tcfilter.Drop; dropped != (groups[to] == "silent") {
				t.Errorf("with %v: a packet to %s is dropped: %t", groups, to, dropped)
			}
		}
	}
}
