//go:build kernel

package kernel

import (
	"errors"
	"io/fs"
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

func TestAddressBatches(t *testing.T) {
	runtime.LockOSThread() // the namespace ends with the thread
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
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
	list := []Held{{1, netip.MustParsePrefix("192.0.2.10/24")}, {1, netip.MustParsePrefix("2001:db8::10/64")}}
	for a := netip.MustParseAddr("198.18.0.1"); len(list) < maxBatch+2; a = a.Next() {
		list = append(list, Held{1, netip.PrefixFrom(a, 32)})
	}
	if err := errors.Join(r.renewAll(t.Context(), list, time.Hour)...); err != nil {
		t.Fatal(err)
	}
	have, err := r.h.AddrList(nil, unix.AF_UNSPEC)
	if err != nil || len(have) != len(list) || have[0].Broadcast.String() != "192.0.2.255" {
		t.Fatalf("addresses %v, %v", have, err)
	}
	errs := r.deleteAll(t.Context(), slices.Insert(list, maxBatch, Held{1, netip.MustParsePrefix("203.0.113.1/32")}))
	if err := errors.Join(errs[:maxBatch]...); err != nil || !errors.Is(errs[maxBatch], fs.ErrNotExist) {
		t.Errorf("first batch: %v; absent address: %v", err, errs[maxBatch])
	}
	if left, err := r.addresses(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("addresses %v, %v", left, err)
	}
}
