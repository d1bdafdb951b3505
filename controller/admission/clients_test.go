package admission

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/internal/conf/iprange"
)

func TestRangesOfAListEqualThoseOfItsSet(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	random := func(most int) (list []netip.Prefix) {
		for range rnd.IntN(most) {
			b := byte(255 * rnd.IntN(2)) // both ends of the address space
			a := netip.AddrFrom16([16]byte(append(slices.Repeat([]byte{b}, 15), byte(rnd.Uint32()))))
			if rnd.IntN(2) == 0 {
				a = netip.AddrFrom4([4]byte{b, b, b, byte(rnd.Uint32())})
			}
			list = append(list, netip.PrefixFrom(a, a.BitLen()-rnd.IntN(7)).Masked())
		}
		return list
	}
	for range 2000 {
		list, excluded := random(40), random(20)
		got, want := slices.Collect(without(rangesOf(list), rangesOf(excluded))), iprange.Set(list, excluded).Ranges()
		if !slices.Equal(got, want) {
			t.Fatalf("%v without %v: got %v, want %v", list, excluded, got, want)
		}
	}
}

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
