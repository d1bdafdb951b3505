//go:build kernel

package pathmtu

import (
	"net/netip"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// Routes over loopback represent a path: replies are fragmented to the MTU of the route, and requests ignore it.
func TestNarrowWayBack(t *testing.T) {
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	const script = `ip -batch - <<END
link set lo up
route add local 192.0.2.1 dev lo table local
route add local 192.0.2.2 dev lo table local mtu lock 1300
END`
	if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for address, want := range map[string]int{"192.0.2.1": 1500, "192.0.2.2": 1300, "::1": 1500} {
		if got, err := Measure(t.Context(), netip.MustParseAddr(address), 1500); got != want || err != nil {
			t.Errorf("%s: %d, %v; want %d", address, got, err, want)
		}
	}
}
