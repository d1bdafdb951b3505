//go:build kernel

package dnat

import (
	"errors"
	"net"
	"runtime"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

// A reply may arrive on any uplink, also on one that is added later.
func TestFiltersOnAllUplinks(t *testing.T) {
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	addUplink := func(name, address string) {
		l := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: name, Flags: net.FlagUp}, PeerName: name + "-peer"}
		a, err := netlink.ParseAddr(address)
		if err := errors.Join(err, netlink.LinkAdd(l), netlink.AddrAdd(l, a)); err != nil {
			t.Fatal(err)
		}
	}
	addUplink("eth0", "192.0.2.1/24")
	addUplink("eth1", "10.0.1.1/24")
	n, err := Open(spec.DefaultCheckMark, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := func(err error, names ...string) {
		t.Helper()
		var got []string
		for _, l := range n.ingress.Links() {
			got = append(got, l.Attrs().Name)
		}
		if err != nil || !slices.Equal(got, names) {
			t.Errorf("filters on %v, want %v: %v", got, names, err)
		}
	}
	_, err = n.Through(ft.VIP4, ft.Server4)
	want(err, "eth0", "eth1")
	addUplink("eth2", "10.0.2.1/24")
	for range listEvery {
		err = errors.Join(err, n.Repair())
	}
	want(err, "eth0", "eth1", "eth2")
	want(n.Close())
}
