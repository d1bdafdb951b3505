package controller

import (
	"math/rand/v2"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

func TestSharedStateEqualsTheListing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	entries := make([]ipvs.ServiceEntry, 300)
	for i := range entries {
		entries[i].Port = uint16(i + 1)
		for _, j := range rng.Perm(rng.IntN(4)) {
			var d ipvs.DestinationEntry
			d.Addr, d.Weight, d.Counts.Active = netip.AddrFrom4([4]byte{10, 0, 0, byte(j)}), rng.Uint32N(2), rng.Uint32()
			entries[i].Destinations = append(entries[i].Destinations, d)
		}
	}
	got := sharedState(entries)
	if p := plan.Diff(plan.StateOf(entries), got, nil); len(p.Ops) > 0 {
		t.Errorf("the states differ: %s", p.Summary())
	}
	lists, shared := make(map[listdiff.ID[ipvs.Destination]]bool), false
	for _, s := range got.Services {
		id := listdiff.IDOf(s.Servers)
		shared, lists[id] = shared || len(s.Servers) > 0 && lists[id], true
	}
	if !shared {
		t.Error("no list is shared")
	}
}
