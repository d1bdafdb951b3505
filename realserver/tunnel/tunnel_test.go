package tunnel

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/admin"
)

func TestFittedMTU(t *testing.T) {
	a := netip.MustParseAddr
	wide, narrow, six := a("10.0.0.5"), a("10.0.0.6"), a("fd00::5")
	mtus := map[netip.Addr]int{wide: 1500, narrow: 1400, six: 1500}
	tunnel := func(vip string, directors ...netip.Addr) agentconf.Tunnel {
		return agentconf.Tunnel{Encapsulation: agentconf.Encapsulation{Type: "gre"}, VIP: a(vip), Directors: directors}
	}
	for _, tc := range []struct {
		name string
		list []agentconf.Tunnel
		want admin.FittedMTU
	}{
		{"no tunnels", nil, admin.FittedMTU{}},
		{"narrowest director", []agentconf.Tunnel{tunnel("fd00::100", wide, narrow)}, admin.FittedMTU{IPv4: 1400}},
		{"a VIP for each family", []agentconf.Tunnel{tunnel("10.0.0.100", narrow), tunnel("fd00::100", six)},
			admin.FittedMTU{IPv4: 1400, IPv6: 1500}},
		{"one VIP over both families", []agentconf.Tunnel{tunnel("10.0.0.100", narrow, six)}, admin.FittedMTU{IPv4: 1400, IPv6: 1420}},
	} {
		if got := fittedMTU(&agentconf.Tunnels{List: tc.list}, mtus); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
}
