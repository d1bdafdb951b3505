package siteview

import (
	"cmp"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/ipvs"
)

// withoutStaleTable returns a report, with an incomplete table if it is from an earlier process. A restarted director is alive before
// its first report arrives.
func withoutStaleTable(sync *gossip.SyncReport, r *cluster.Record, m *cluster.Member) *gossip.SyncReport {
	if sync != nil && sync.Enabled && r.Version.Epoch < m.Start {
		sync = new(*sync)
		sync.Table = &gossip.TableReport{Lacks: true}
	}
	return sync
}

// markBehind marks the directors that lack connections of an active one.
func markBehind(members []api.Member, inForce *spec.Spec) {
	for i := range members {
		holder := &members[i]
		if len(holder.Active) == 0 || len(inForce.Services) == 0 {
			continue
		}
		for j := range members {
			if x := &members[j]; i != j && x.State == cluster.Alive.String() && x.Sync != nil {
				compareTables(x, holder, inForce)
			}
		}
	}
}

// compareTables records what x lacks of a holder's entries. If either has no sync, only the counts can show that.
func compareTables(x, holder *api.Member, inForce *spec.Spec) {
	var own, other *gossip.TableReport
	if holder.Sync != nil && holder.Sync.Table != nil {
		own, other = x.Sync.Table, holder.Sync.Table
	}
	fewer := x.Conns != nil && len(x.Active) == 0 && !director.KnowsConnections(x.Conns, holder.Conns)
	if own == nil {
		own = &gossip.TableReport{Complete: !fewer, Lacks: fewer, Received: x.Conns.Total()}
	}
	if own.Complete {
		return
	}
	x.Behind = x.Behind || fewer
	if holder.State != cluster.Alive.String() {
		return // nothing more will arrive
	}
	x.Incomplete = cmp.Or(x.Incomplete, &api.Incomplete{Received: own.Received, LeftSeconds: own.LeftSeconds, Moving: !own.Lacks})
	x.Incomplete.Total = max(x.Incomplete.Total, holder.Conns.Total())
	switch {
	case !own.Lacks:
	case other != nil:
		x.Incomplete.AtRisk = max(x.Incomplete.AtRisk, other.WithoutAgent)
	case slices.ContainsFunc(inForce.Services, mayLackAgents):
		x.Incomplete.AtRisk = holder.Conns.Active - x.Conns.Active
	}
}

// mayLackAgents reports whether a service can have connections that no agent sees.
func mayLackAgents(s spec.Service) bool { return s.Transport() != ipvs.UDP && len(s.RealServers) > 0 }
