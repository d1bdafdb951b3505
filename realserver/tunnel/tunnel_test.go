package tunnel

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/realserver"
)

func TestFittedMTU(t *testing.T) {
	a := netip.MustParseAddr
	wide, narrow, six := a("10.0.0.5"), a("10.0.0.6"), a("fd00::5")
	mtus := map[netip.Addr]int{wide: 1500, narrow: 1400, six: 1500}
	tunnel := func(vip string, directors ...netip.Addr) realserver.Tunnel {
		return realserver.Tunnel{Encapsulation: realserver.Encapsulation{Type: "gre"}, VIP: a(vip), Directors: directors}
	}
	for _, tc := range []struct {
		name string
		list []realserver.Tunnel
		want realserver.FittedMTU
	}{
		{"no tunnels", nil, realserver.FittedMTU{}},
		{"narrowest director", []realserver.Tunnel{tunnel("fd00::100", wide, narrow)}, realserver.FittedMTU{IPv4: 1400}},
		{"a VIP for each family", []realserver.Tunnel{tunnel("10.0.0.100", narrow), tunnel("fd00::100", six)},
			realserver.FittedMTU{IPv4: 1400, IPv6: 1500}},
		{"one VIP over both families", []realserver.Tunnel{tunnel("10.0.0.100", narrow, six)}, realserver.FittedMTU{IPv4: 1400, IPv6: 1420}},
	} {
		if got := fittedMTU(&realserver.Tunnels{List: tc.list}, mtus); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
}
