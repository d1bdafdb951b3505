package clientwatch

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestRouterFilterIsNamed(t *testing.T) {
	for other, want := range map[string]string{"to=ok": "the router may filter", "to=unverified": "a stateful firewall"} {
		m := newSimulation(t, threeServers)
		m.index.anycast[vip], m.index.anycast[vip.Next()] = true, true
		m.setEchoes(blind, "")
		second := report(other, false).Results[0]
		second.VIP = netip.AddrPortFrom(vip.Next(), 80)
		m.Results = append(m.Results, second)
		m.expect("", 0)
		if got := fmt.Sprintf("%#v", m.problems); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", other, got, want)
		}
	}
}
