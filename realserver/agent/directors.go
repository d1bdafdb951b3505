package agent

import (
	"slices"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// knownDirectors returns the directors in the file, or those that the cluster has announced if the file has no voters.
func (m *member) knownDirectors(o *clusterconf.Options) []clusterconf.Voter {
	if o != nil && len(o.Voters) > 0 {
		return o.Voters
	}
	if list := m.discovered.Load(); list != nil {
		return *list
	}
	return nil
}

// isDirector reports whether a node is a director of this cluster.
func (m *member) isDirector(name string) bool {
	if len(m.directorNames) > 0 {
		return slices.Contains(m.directorNames, name)
	}
	x, ok := m.node.Member(name)
	return ok && x.Role == cluster.Director
}

// discoverDirectors updates the directors of an agent whose file has no voters.
func (m *member) discoverDirectors(o *clusterconf.Options) {
	if o == nil || len(o.Voters) > 0 {
		return
	}
	var list []clusterconf.Voter
	for _, r := range gossip.DirectorRecord.Raw(m.node) {
		if x, ok := m.node.Member(r.Node); ok && x.Role == cluster.Director {
			list = append(list, clusterconf.Voter{Name: x.Name, Address: x.Address, Director: true})
		}
	}
	m.discovered.Store(&list)
	expected := false
	for _, v := range gossip.VotersRecord.Alive(m.node) {
		expected = expected || slices.Contains(slices.Concat(v.InForce, v.Newest()), o.Name)
	}
	if expected && !m.voteExpected {
		m.log.Warn("the cluster counts this node as a voter, but it does not vote because its file has no voters; copy them from a director")
	}
	m.voteExpected = expected
}
