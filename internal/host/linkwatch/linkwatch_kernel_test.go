//go:build kernel

package linkwatch

import (
	"context"
	"os/exec"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestLeavingABridgeIsNoRemoval(t *testing.T) {
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	type change struct {
		name    string
		removed bool
	}
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	existing, changes, err := Subscribe(ctx.Done(), func(l netlink.Link, removed bool) change { return change{l.Attrs().Name, removed} })
	if err != nil || !slices.Contains(existing, change{name: "lo"}) {
		t.Fatalf("got %v, %v; want lo among them", existing, err)
	}
	const script = "ip link add br0 type bridge; ip link add eth0 master br0 type veth; ip link set eth0 nomaster; ip link del br0"
	if out, err := exec.CommandContext(ctx, "sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var removed []string
	for c := range changes {
		if c.removed {
			removed = append(removed, c.name)
			stop()
		}
	}
	if !slices.Equal(removed, []string{"br0"}) {
		t.Errorf("removed: %v, want br0", removed)
	}
}
