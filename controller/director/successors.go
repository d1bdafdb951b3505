package director

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/director/internal/crosscheck"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Standings ranks the directors for each group: by their trackers, checks, kernel modules, specifications and connections.
type Standings struct {
	o           *clusterconf.Options
	node        *cluster.Node
	peers       *peers.Peers
	store       *store.Store
	roles       *roleTable
	eligibility *Eligibility
	crossCheck  *crosscheck.Checker
	controller  *controller.Controller

	modules atomic.Value // the last result of missingModules, stored by [Director.followTrackers]
}

// candidate is a live director that is eligible for a group.
type candidate struct {
	standing
	trackers gossip.Trackers // the report from which penalty was computed
	spec     gossip.Spec

	leaving    bool // it is being removed from the cluster
	outdated   bool // it lacks acknowledged changes, of the specification or of a source
	blocked    bool // it receives no sync datagrams
	incomplete bool // it is still fetching entries
	behind     bool // it is incomplete, and counts far fewer connections than the holder
}

// compare orders successors from the best to the worst. Trackers come before connections, because they would reverse the handover.
func (c candidate) compare(o candidate) int {
	last := func(a, b bool) int {
		switch {
		case a == b:
			return 0
		case a:
			return 1
		}
		return -1
	}
	return cmp.Or(last(c.outdated, o.outdated), last(c.leaving, o.leaving), cmp.Compare(c.penalty, o.penalty), last(c.blocked, o.blocked),
		last(c.behind, o.behind), last(c.incomplete, o.incomplete), c.standing.compare(o.standing))
}

// candidates returns the directors other than except that can serve a group, the best successor first.
func (s *Standings) candidates(group, except string) (out []candidate) {
	m, trackers, holder := s.peers.Membership(), s.peers.Trackers(), s.peers.Alive()[except]
	trackers[s.o.Name] = s.ownTrackers()
	for r, x := range s.peers.Announcements {
		if _, unfit := x.Ineligible[group]; unfit || r.State != cluster.Alive || r.Node == except {
			continue
		}
		t, fewer := trackers[r.Node], s.o.Sync.Enabled && !KnowsConnections(x.Conns, holder.Conns)
		c := candidate{leaving: m.Leaving(r.Node) || m.Excluded(r.Node), outdated: !s.store.CopiedTo(x), incomplete: fewer,
			trackers: t, spec: x.Spec,
			standing: standing{name: r.Node, penalty: t.Penalty(group), priority: cmp.Or(t.Priority, clusterconf.DefaultPriority),
				preempts: t.Preempts, active: slices.Contains(x.Active, group)}}
		if table := x.TableReport(); table != nil {
			member, _ := s.node.Member(r.Node) // a restarted director is alive before its first report arrives
			c.blocked, c.incomplete = len(table.SilentHolders) > 0, !table.Complete || r.Version.Epoch < member.Start
		}
		c.behind = c.incomplete && fewer
		out = append(out, c)
	}
	slices.SortFunc(out, candidate.compare)
	return out
}

// Ranking returns the directors that could take a group from the active one. A planned handover chooses the first.
func (s *Standings) Ranking(group, active string) (names []string) {
	for _, c := range s.candidates(group, active) {
		names = append(names, c.name)
	}
	return names
}

// successor returns the director to which this one should hand a group; "" if none is known.
func (s *Standings) successor(group string) string {
	return cmp.Or(s.Ranking(group, s.o.Name)...)
}
