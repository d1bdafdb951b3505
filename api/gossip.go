package api

import (
	"maps"
	"slices"

	"github.com/drover-lb/drover/cluster/gossip"
)

// The announcements of nodes, which package gossip defines, are part of a director's responses.
type (
	Spec       = gossip.Spec
	Conns      = gossip.Conns
	SyncReport = gossip.SyncReport

	Agent    = gossip.Agent
	AgentVIP = gossip.AgentVIP
	Repair   = gossip.Repair

	Director = gossip.Director

	RestartTurn = gossip.RestartTurn
	Routing     = gossip.Routing
	Router      = gossip.Router
	Handover    = gossip.Handover

	Distribution = gossip.Distribution
	Distributing = gossip.Distributing
	TicketServer = gossip.TicketServer
)

// CommonTable returns the checksum of the IPVS table that most directors have for the anycast services.
func CommonTable(list []*Routing) string {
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
