package admission

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
)

// Each change of the bans builds the tables again.
func BenchmarkRulesFor100000Bans(b *testing.B) {
	rnd, list := rand.New(rand.NewPCG(1, 1)), make([]netip.Prefix, 100_000)
	for i := range list {
		a := netip.AddrFrom4([4]byte{byte(11 + rnd.IntN(200)), byte(rnd.Uint32()), byte(rnd.Uint32()), 0})
		list[i] = netip.PrefixFrom(a, 24+rnd.IntN(9))
	}
	slices.SortFunc(list, netip.Prefix.Compare) // as from package bans
	s := &site{vips: []netip.Addr{netip.MustParseAddr("192.0.2.10")}}
	for b.Loop() {
		newClientRules(s, &Bans{map[string][]netip.Prefix{"": list}})
	}
}
