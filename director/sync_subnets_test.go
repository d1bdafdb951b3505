package director

import (
	"net/netip"
	"strings"
	"testing"
)

func TestSeparateSubnets(t *testing.T) {
	p := netip.MustParsePrefix
	got := separateSubnets("d1", map[string][]netip.Prefix{
		"d1": {p("10.0.0.0/24"), p("fd00::/64")}, "d2": {p("fd00::/64")}, "d3": {p("10.0.1.0/24")}, "older": nil})
	if len(got) != 1 || !strings.Contains(got[0], "with d3, which is in another subnet (10.0.1.0/24, here 10.0.0.0/24)") {
		t.Errorf("got %q", got)
	}
}
