//go:build kernel

package hostaddr

import (
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"runtime"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRoutes(t *testing.T) {
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	run := func(script string) {
		t.Helper()
		if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
	}
	run(`ip link set lo up; ip link add eth0 up type veth peer name eth1; ip link set eth1 up
		ip addr add 10.0.0.2/24 dev eth0; ip addr add 10.0.1.2/24 dev eth0; ip addr add 2001:db8::2/64 dev eth0 nodad
		ip nexthop add id 1 via 10.0.0.7 dev eth0; echo 0 >/proc/sys/net/ipv4/nexthop_compat_mode`)
	server := netip.MustParseAddr("10.9.0.11")
	if r, err := RouteTo(nil, server); !errors.Is(err, unix.ENETUNREACH) || r.Router().IsValid() {
		t.Errorf("without a route: %v, %v", r, err)
	}
	for _, tc := range []struct {
		to, route, router, sources string
		hops                       int
	}{
		{"10.9.0.11", "dev eth0", "invalid IP", "[10.0.0.2]", 1},
		{"10.9.0.12", "via 10.9.0.12 dev eth0 onlink", "invalid IP", "[10.0.0.2]", 1},
		{"10.9.0.13", "via 10.0.1.1", "10.0.1.1", "[10.0.1.2]", 1},
		{"10.9.0.14", "via inet6 fe80::1 dev eth0", "fe80::1", "[10.0.0.2]", 1},
		{"10.9.0.15", "nexthop via 10.0.0.1 nexthop via 10.0.1.1", "10.0.0.1", "[10.0.0.2 10.0.1.2]", 2},
		{"10.9.0.16", "nexthop dev eth0 nexthop via inet6 fe80::1 dev eth0", "fe80::1", "[10.0.0.2]", 2},
		{"10.9.0.17", "nhid 1", "10.0.0.7", "[10.0.0.2]", 1},
		{"2001:db8:9::1", "via fe80::1 dev eth0", "fe80::1", "[2001:db8::2]", 1},
	} {
		run("ip route add " + tc.to + " " + tc.route)
		r, err := RouteTo(nil, netip.MustParseAddr(tc.to))
		var sources []netip.Addr
		for _, hop := range r.Resolve(nil) {
			sources = append(sources, hop.Source)
		}
		slices.SortFunc(sources, netip.Addr.Compare)
		sources = slices.Compact(sources)
		if err != nil || r.Router().String() != tc.router || len(r.Hops) != tc.hops || fmt.Sprint(sources) != tc.sources {
			t.Errorf("%+v: got router %s, hops %v, sources %v, %v", tc, r.Router(), r.Hops, sources, err)
		}
	}

	run("ip rule add from 10.0.1.2 table 7; ip route add default via 10.0.1.1 mtu 1400 table 7")
	if hop, err := NextHop(nil, server, netip.Addr{}); err != nil || !hop.Direct(server) {
		t.Errorf("without a source: %+v, %v", hop, err)
	}
	if hop, err := NextHop(nil, server, netip.MustParseAddr("10.0.1.2")); err != nil || hop.Direct(server) || hop.MTU != 1400 {
		t.Errorf("with a rule for the source: %+v, %v", hop, err)
	}
}
