//go:build kernel

package kernel

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/ipvs/ipvstest"
)

func TestAcceptedListsOnlyOwnRoutes(t *testing.T) {
	ipvstest.NewNamespace(t)
	r, err := openRTNetlink()
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	want := []netip.Addr{netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("2001:db8:7::10")}
	for i := range want {
		added := r.accept(t.Context(), want[i], true)
		got, listed := r.accepted(t.Context())
		_, usable := r.addresses(t.Context())
		if err := errors.Join(added, listed, usable); err != nil || !slices.Equal(got, want[:i+1]) {
			t.Errorf("got %v, %v; want %v", got, err, want[:i+1])
		}
	}
}
