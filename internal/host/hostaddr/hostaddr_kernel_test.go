//go:build kernel

package hostaddr

import (
	"fmt"
	"net"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAddressesEqualPackageNet(t *testing.T) {
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	const script = `ip link set lo up; ip link add eth0 type veth peer name eth1
		ip addr add 10.0.0.2/24 dev eth0 label eth0:a; ip addr add 2001:db8::2/64 dev eth0
		ip addr add 10.0.1.2 peer 10.0.2.1/30 dev eth1; ip addr add 2001:db8:1::2 peer 2001:db8:2::1/127 dev eth1
		seq -f 'addr add 2001:db8:3::%g dev eth0' 1000 | ip -batch -`
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, name := range []string{"lo", "eth0", "eth1"} {
		link, err := net.InterfaceByName(name)
		if err != nil {
			t.Fatal(err)
		}
		if want, err := link.Addrs(); err != nil || fmt.Sprint(On(name)) != fmt.Sprint(want) {
			t.Errorf("%s has %v, want %v (%v)", name, On(name), want, err)
		}
	}
}
