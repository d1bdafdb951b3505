//go:build kernel

package probe

import (
	"context"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/lab/topology"
)

// A reply that a switch floods answers the request of somebody else, so it does not show that two hosts have an address at once.
func TestReplyToAnotherHostIsOnlyAClaim(t *testing.T) {
	onLAN := func(name, address string) topology.Host {
		return topology.Host{Name: name, Interfaces: []topology.Interface{
			{Network: "lan", Addresses: []netip.Prefix{netip.MustParsePrefix(address)}}}}
	}
	world, err := topology.New([]topology.Network{{Name: "lan", Subnets: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}}},
		[]topology.Host{onLAN("observer", "10.0.0.1/24"), onLAN("holder", "10.0.0.2/24"), onLAN("other", "10.0.0.3/24")}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(world.Close)
	address := netip.MustParseAddr("10.0.0.2")
	holder, other := world.Machine("holder").MACs[0].String(), world.Machine("other").MACs[0].String()
	replyToUnknownHost(t, world.Machine("other"), address)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	events, output := io.Pipe()
	go func() {
		output.CloseWithError(world.Machine("observer").Do(func() error {
			return Claimants(ctx, NewWriter(output), address, 20*time.Millisecond)
		}))
	}()
	const enough = 5
	seen := 0
	err = ReadEvents(events, func(e Event) {
		if slices.Contains(e.Answered, other) {
			t.Errorf("the reply to an unknown host counts as an answer: %v", e.Answered)
		}
		if slices.Contains(e.Answered, holder) && slices.Contains(e.MACs, other) {
			seen++
		}
		if seen == enough {
			cancel()
		}
	})
	if err != nil || seen < enough {
		t.Errorf("%d requests had the holder's answer and the other claim, want %d; error: %v", seen, enough, err)
	}
}

// replyToUnknownHost follows each ARP packet that m receives with a reply for address, to a MAC address that no host has.
func replyToUnknownHost(t *testing.T, m *topology.Machine, address netip.Addr) {
	var conn *packet.Conn
	err := m.Do(func() error {
		link, err := net.InterfaceByName("eth0")
		if err == nil {
			conn, err = packet.Listen(link, packet.Datagram, unix.ETH_P_ARP, nil)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	unknown := frame.MAC{0x02, 0xff, 0, 0, 0, 1}
	reply := frame.ARP{Op: frame.OpReply, SenderMAC: frame.MAC(m.MACs[0]), SenderIP: address,
		TargetMAC: unknown, TargetIP: netip.IPv4Unspecified()}
	runtest.Start(t, func(ctx context.Context) {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		for {
			if _, _, err := conn.ReadFrom(make([]byte, 128)); err != nil {
				return
			}
			_, _ = conn.WriteTo(reply.Append(nil), &packet.Addr{HardwareAddr: unknown[:]}) // the test fails if no reply arrives
		}
	})
}
