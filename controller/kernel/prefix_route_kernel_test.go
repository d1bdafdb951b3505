//go:build kernel

package kernel

import (
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// When a permanent IPv6 VIP gets a lifetime, the route to its subnet only expires if the host has no address of its own there.
func TestAdoptionKeepsThePrefixRouteOfTheHost(t *testing.T) {
	runtime.LockOSThread() // the namespace ends with the thread
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	ip := func(args string) string {
		out, err := exec.CommandContext(t.Context(), "ip", strings.Fields(args)...).CombinedOutput()
		if err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
		return string(out)
	}
	r, err := openRTNetlink()
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	r.renew.conn, err = netlink.Dial(unix.NETLINK_ROUTE, nil) // on this thread
	if err != nil {
		t.Fatal(err)
	}
	ip("link add eth0 index 50 up type veth peer name peer")
	ip("link set peer up")
	for subnet, tc := range map[string]struct{ batch, shared bool }{
		"fd01::": {true, true}, "fd02::": {true, false}, "fd03::": {false, true}, "fd04::": {false, false},
	} {
		if tc.shared {
			ip("address add " + subnet + "5/64 dev eth0 nodad")
		}
		vip := netip.MustParsePrefix(subnet + "100/64")
		ip("address add " + vip.String() + " dev eth0 nodad")
		if tc.batch {
			err = r.renewAll(t.Context(), []Held{{50, vip}}, time.Hour)[0]
		} else {
			err = r.setAddress(t.Context(), 50, vip, time.Hour)
		}
		if route := ip("-6 route show " + subnet + "/64"); err != nil || route == "" || strings.Contains(route, "expires") == tc.shared {
			t.Errorf("%+v: route %q, %v", tc, route, err)
		}
	}
}
