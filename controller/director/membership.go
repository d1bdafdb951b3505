package director

import (
	"slices"

	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Membership lists the directors and the voters of the cluster.
type Membership struct {
	o        *clusterconf.Options
	election *lease.Keeper
	peers    *peers.Peers
}

// Directors returns the names of the directors of this cluster, including those that are joining or leaving.
func (m *Membership) Directors() []string { return slices.Clone(m.peers.Membership().Directors) }

// Leaving returns the directors that are being removed from the cluster.
func (m *Membership) Leaving() []string {
	now := m.peers.Membership()
	return slices.DeleteFunc(slices.Clone(now.Directors), func(name string) bool { return !now.Leaving(name) })
}

// Foreign returns the live nodes of other clusters.
func (m *Membership) Foreign() []string { return slices.Clone(m.peers.Membership().Foreign) }

// Voters returns the voters in force together with those in this director's file.
func (m *Membership) Voters() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.election.Membership().Voters(), m.o.Names()))))
}

// Peers returns the names of the other live directors.
func (m *Membership) Peers() []string { return m.peers.Live() }

// Successors reports whether a director other than the active one could currently take over a group. why contains the reasons for those
// that could not.
func (m *Membership) Successors(group, active string) (some bool, why []string) {
	return m.peers.Successors(group, active)
}
