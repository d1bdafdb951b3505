//go:build kernel

package kernel

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The route to the subnet of an IPv6 VIP only expires with the VIP if the host has no address of its own there.
func TestVIPKeepsThePrefixRouteOfTheHost(t *testing.T) {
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
	ip("link add eth0 index 50 up type veth peer name peer")
	ip("link set peer up")
	for i := range 12 {
		batch, adopted, host := i&1 != 0, i&2 != 0, []string{"", "forever", "86400"}[i/4] // the last as from a router advertisement
		subnet := fmt.Sprintf("fd%02d::", i)
		if host != "" {
			ip("address add " + subnet + "5/64 dev eth0 nodad preferred_lft " + host + " valid_lft " + host)
		}
		vip := netip.MustParsePrefix(subnet + "100/64")
		if adopted {
			ip("address add " + vip.String() + " dev eth0 nodad")
		}
		for range 2 {
			if batch {
				err = r.renewAll(t.Context(), []Held{{50, vip}}, time.Hour)[0]
			} else {
				err = r.setAddress(t.Context(), 50, vip, time.Hour)
			}
			var routes []struct{ Expires *int }
			text := ip("-6 -json route show " + subnet + "/64")
			err = errors.Join(err, json.Unmarshal([]byte(text), &routes))
			outlasts := slices.ContainsFunc(routes, func(r struct{ Expires *int }) bool {
				return r.Expires == nil || *r.Expires > 3600 && host != "forever"
			})
			if err != nil || len(routes) == 0 || outlasts != (host != "") {
				t.Errorf("batch %t, adopted %t, lifetime of the host's address %q: routes %s, %v", batch, adopted, host, text, err)
			}
		}
	}
}
