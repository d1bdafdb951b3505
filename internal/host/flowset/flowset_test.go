package flowset

import (
	"net/netip"
	"testing"
)

func TestSet(t *testing.T) {
	const flows = 40_000
	client := func(i int) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{198, 51, 100, 7}), uint16(i))
	}
	added, other := netip.MustParseAddrPort("192.0.2.10:80"), netip.MustParseAddrPort("192.0.2.10:81")
	s, mistaken := Set{}, 0
	for i := range flows {
		s.Add(client(i), added)
	}
	for i := range flows {
		if !s.Has(client(i), added) {
			t.Fatalf("%s is missing", client(i))
		}
		if s.Has(client(i), other) {
			mistaken++
		}
	}
	if mistaken > flows/50 {
		t.Errorf("it has %d of %d other flows, want about 1 %%", mistaken, flows)
	}
}
