package api

import (
	"maps"
	"slices"

	"github.com/drover-lb/drover/cluster/gossip"
)

// CommonTable returns the checksum of the IPVS table that most directors have for the anycast services.
func CommonTable(list []*gossip.Routing) string {
	n, most := make(map[string]int), ""
	for _, r := range list {
		n[r.Table]++
	}
	for _, table := range slices.Sorted(maps.Keys(n)) {
		if n[table] > n[most] {
			most = table
		}
	}
	return most
}
