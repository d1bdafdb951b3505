//go:build kernel && bench

package shortcut

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// A scrape of the metrics lists the table, and takes longer than that. So the counters slow it down by less than this ratio.
//
//test:bench-forwarding-listing
func TestListingOfManyServers(t *testing.T) {
	const services, servers, rounds, limit = 1000, 10, 15, 1.2
	h := newHost(t)
	var commands []ipvs.Command
	for i := range services {
		s := ipvs.Service{Key: web, Scheduler: "rr", Netmask: 32}
		s.Port = uint16(10000 + i)
		commands = append(commands, ipvs.NewService(s))
		for j := range servers {
			commands = append(commands, ipvs.NewDest(s.Key, realServer(netip.AddrFrom4([4]byte{10, 0, 0, byte(11 + j)}).String(), s.Port, 1)))
		}
	}
	h.change(commands...)
	h.refresh()
	var listing, adding []time.Duration
	for range rounds {
		counted, begin := h.runner.tables.counters.BeginListing(), time.Now()
		entries, err := h.Client.Services(t.Context())
		h.must(err)
		listed := time.Now()
		counted.Add(entries)
		listing, adding = append(listing, listed.Sub(begin)), append(adding, time.Since(listed))
	}
	slices.Sort(listing)
	slices.Sort(adding)
	ratio := 1 + float64(adding[rounds/2])/float64(listing[rounds/2])
	t.Logf("listing %d real servers takes %s, and adding the counters %s: ratio %.3f", services*servers,
		listing[rounds/2], adding[rounds/2], ratio)
	if ratio > limit {
		t.Errorf("the limit is %v", limit)
	}
}
