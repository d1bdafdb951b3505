package agent

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/realserver/listening"
)

func TestTunnelsOfDirectors(t *testing.T) {
	ip := netip.MustParseAddr
	pools := map[string][]gossip.Tunnel{"web": {{VIP: ip("2001:db8::10"), Type: "gre"}}, "other": {{VIP: ip("192.0.2.1"), Type: "ipip"}}}
	announced := []gossip.Tunnels{
		{Sources: []netip.Addr{ip("10.0.0.6"), ip("fd00::6")}, MTU: 9000, Pools: pools},
		{Sources: []netip.Addr{ip("10.0.0.5")}, MTU: 4000, Pools: pools},
		{},
	}
	c := &agentconf.Config{Pool: "web", Address: ip("10.0.1.11")}
	for second, want := range map[netip.Addr]string{
		{}:             "&{[{{gre 0 } 2001:db8::10 [10.0.0.5 10.0.0.6]}] 4000}",
		ip("fd01::11"): "&{[{{gre 0 } 2001:db8::10 [fd00::6]}] 4000}",
	} {
		if got := fmt.Sprint(tunnelsOf(c, second, announced)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestSecondAddress(t *testing.T) {
	ip := netip.MustParseAddr
	at := func(link int, a string, flags int) netlink.Addr {
		return netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(a)}, LinkIndex: link, Flags: flags}
	}
	addrs := []netlink.Addr{at(1, "fd00::1", 0), at(2, "10.0.1.11", 0), at(2, "fe80::1", 0), at(2, "fd00::2", unix.IFA_F_TEMPORARY),
		at(2, "fd00::3", 0), at(2, "fd00::5", 0), at(2, "fd00::4", 0)}
	for current, want := range map[string]string{"fd00::9": "fd00::4", "fd00::5": "fd00::5"} {
		if got := secondAddress(addrs, ip("10.0.1.11"), ip(current), []netip.Addr{ip("fd00::3")}); got != ip(want) {
			t.Errorf("with %s: got %s, want %s", current, got, want)
		}
	}
}

// A service that moves into a container loses its listener, but is not down. One whose container has stopped is.
func TestListenerOfContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := listening.Service{Protocol: listening.TCP, At: netip.MustParseAddrPort("192.0.2.10:80")}
		sockets := []listening.Listener{{Protocol: listening.TCP, At: web.At}}
		var flows []listening.Translated
		connect := func(unanswered bool) {
			client := netip.AddrPortFrom(netip.MustParseAddr("198.51.100.1"), uint16(len(flows)))
			flows = append(flows, listening.Translated{Protocol: listening.TCP, Unanswered: unanswered,
				Connection: listening.Connection{Client: client, Local: web.At}})
		}
		tracker := listenerTracker{translations: func(_ []netip.Addr, visit func(listening.Translated)) error {
			for _, f := range flows {
				visit(f)
			}
			return nil
		}}
		step := func(listeners []listening.Listener, wantDown int, wantChange bool) {
			t.Helper()
			time.Sleep(translationGrace)
			if down, changed := tracker.step([]listening.Service{web}, listeners, netip.Addr{}); len(down) != wantDown || changed != wantChange {
				t.Errorf("down: %v, changed: %t", down, changed)
			}
		}
		step(sockets, 0, false)
		step(nil, 1, true)
		connect(false)
		step(nil, 0, true)

		step(sockets, 0, false) // only the proxy of the container ends
		step(nil, 0, false)
		connect(false)
		step(nil, 0, false)
		step(nil, 0, false)

		step(sockets, 0, false) // the container stops
		step(nil, 0, false)
		connect(true)
		step(nil, 1, true)
	})
}
