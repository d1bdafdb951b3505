//go:build kernel

package antispoof

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netns"

	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

const (
	own, vip, neighbour, later = "10.0.0.5", "10.0.0.100", "10.0.0.2", "10.7.0.1"
	port                       = ":5353"
)

func shell(t *testing.T, script string) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// site is this host with a UDP socket, and a neighbour that has all of its addresses too.
type site struct {
	t      *testing.T
	socket net.PacketConn
	guard  *Guard
}

func newSite(t *testing.T) *site {
	shell(t, `ip link set lo up; ip netns add other; ip link add eth7 address 02:00:00:00:00:05 up type veth peer name eth0 netns other
		ip address add 10.0.0.5/24 dev eth7; ip address add 10.0.0.6/24 dev eth7; ip address add 10.0.0.100 dev eth7
		ip route add 224.0.0.0/4 dev eth7; echo 1 >/proc/sys/net/ipv4/conf/all/accept_local
		ip -n other link set eth0 up; ip -n other address add 10.0.0.2/24 dev eth0
		ip -n other neighbour add 10.0.0.6 lladdr 02:00:00:00:00:05 dev eth0
		for a in 10.0.0.5 10.0.0.100 10.7.0.1; do ip -n other address add $a dev eth0; done`)
	t.Cleanup(func() { shell(t, "ip link delete eth7; ip netns delete other") })
	socket, err := net.ListenPacket("udp4", port)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	s := &site{t: t, socket: socket, guard: New()}
	t.Cleanup(runtest.Start(t, func(ctx context.Context) error { s.guard.Run(ctx, slog.New(slog.DiscardHandler)); return nil }))
	return s
}

func send(from, to string) error {
	c, err := (&net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(from)}}).Dial("udp4", to+port)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	_, err = c.Write([]byte(from))
	return err
}

// arriving returns the sources whose datagrams have arrived, after the neighbour has sent one from each.
func (s *site) arriving() (out []string) {
	sent := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		other, err := netns.GetFromName("other")
		if err == nil {
			err = netns.Set(other)
			_ = other.Close()
		}
		for _, from := range []string{own, vip, later, neighbour} {
			if err == nil {
				err = send(from, "10.0.0.6")
			}
		}
		sent <- err
	}()
	if err := <-sent; err != nil {
		s.t.Fatal(err)
	}
	for b := make([]byte, 20); !slices.Contains(out, neighbour); {
		n, _, err := s.socket.ReadFrom(b)
		if err != nil {
			s.t.Fatal(err)
		}
		out = append(out, string(b[:n]))
	}
	return out
}

func (s *site) await(want ...string) {
	s.t.Helper()
	polltest.Until(s.t, "only datagrams from "+strings.Join(want, ", "), func() bool { return slices.Equal(s.arriving(), want) })
	if err := s.guard.Err(); err != nil {
		s.t.Error(err)
	}
}

//test:essential
func TestGuard(t *testing.T) {
	s := newSite(t)
	shell(t, "ip route add default via 10.0.0.2")
	s.await(own, vip, later, neighbour)
	for _, name := range []string{"eth7", allInterfaces} {
		s.guard.Set([]string{name}, map[netip.Addr]bool{netip.MustParseAddr(vip): true})
		s.await(vip, later, neighbour)

		shell(t, "for n in $(seq 20); do ip address add 10.$n.0.1 dev lo; done")
		s.await(vip, neighbour)

		for _, to := range []string{"10.0.0.255", "224.0.0.1", own} { // the host's own copies
			if err := send(own, to); err != nil {
				t.Fatal(err)
			}
			if got := s.arriving(); !slices.Equal(got, []string{own, vip, neighbour}) {
				t.Errorf("after a datagram to %s: got %v", to, got)
			}
		}

		shell(t, "ip address flush dev lo scope global")
		s.await(vip, later, neighbour)
		s.guard.Set(nil, nil)
		s.await(own, vip, later, neighbour)
	}
}

func TestProgram(t *testing.T) {
	var addresses []netip.Addr
	for n := range 1500 {
		addresses = append(addresses, netip.AddrFrom4([4]byte{10, byte(n / 100), 0, byte(n%100*2 + 50)}))
	}
	withoutEthernet, err := newProgram(addresses).Load(tcfilter.OwnSources.Name, false)
	if err != nil {
		t.Fatal(err)
	}
	withoutEthernet.Close()
	in, err := newProgram(addresses).Load(tcfilter.OwnSources.Name, true)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	for _, types := range []string{"\x08\x00", "\x81\x00\x00\x00\x08\x00"} { // the test run leaves the tag in the data
		for _, listed := range addresses {
			for source, want := range map[netip.Addr]int32{listed: tcfilter.Drop, listed.Next(): tcfilter.Continue} {
				frame := fmt.Appendf(make([]byte, 12), "%s\x45%s%s%s", types, make([]byte, 11), source.AsSlice(), make([]byte, 30))
				if got, _, err := in.Test(frame); err != nil || int32(got) != want {
					t.Fatalf("%s with %x: got %d, %v", source, types, int32(got), err)
				}
			}
		}
	}
}
