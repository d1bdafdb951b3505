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

	// The replies to a failed batch overflow the socket. Later calls get their own replies, in the same namespace.
	failing := append(slices.Repeat([]Held{{999, list[1].Prefix}}, maxBatch-1), list[0])
	for i, err := range r.renewAll(t.Context(), failing, time.Hour) {
		if valid := failing[i].Index == 1; valid && err != nil || !valid && !errors.Is(err, unix.ENODEV) {
			t.Errorf("address %d: %v", i, err)
		}
	}
	err = r.setAddress(t.Context(), 1, list[1].Prefix, time.Hour)
	if left, listErr := r.addresses(t.Context()); err != nil || len(left) != 2 {
		t.Errorf("addresses %v, %v", left, errors.Join(err, listErr))
	}
}
