package hostaddr

import (
	"net/netip"
	"slices"
	"testing"
)

func TestLoopback(t *testing.T) {
	loopback := netip.MustParsePrefix("127.0.0.1/8")
	if list, err := Prefixes(); err != nil || !slices.Contains(list, loopback) {
		t.Errorf("Prefixes() = %v, %v; want %v among them", list, err, loopback)
	}
	if list := On("lo"); !Has(list, loopback.Addr()) || Has(list, loopback.Addr().Next()) || On("missing") != nil {
		t.Errorf("On(lo) = %v, On(missing) = %v", list, On("missing"))
	}
	if set, err := Set(); err != nil || !set[loopback.Addr()] || set[loopback.Addr().Next()] {
		t.Errorf("Set() = %v, %v; want %v, but not the rest of its subnet", set, err, loopback.Addr())
	}
}
