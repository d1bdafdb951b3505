package director

import (
	"encoding/json"
	"slices"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/internal/gossip"
)

// membership is a view of who belongs to the cluster. It starts from the voters in force: a file only shows who is joining or leaving.
type membership struct {
	cluster election.ClusterID
	inForce []string            // old and new voters of all groups; empty without lists
	running map[string][]string // by node: the voters in the file with which its daemon has started
	newest  map[string][]string // by node: the voters in the newest file that its daemon has read

	// directors are the directors in force and those that are joining, sorted. This one is included even if it is neither.
	directors []string
	foreign   []string // live nodes of other clusters
	existing  bool     // a live node belongs to a cluster
}

// membership returns the current view.
func (p *peers) membership() *membership {
	m := &membership{running: make(map[string][]string), newest: make(map[string][]string)}
	if p.election != nil {
		own := p.election.Membership()
		m.cluster, m.inForce = own.Identity.Cluster(), own.Voters()
	}
	named := slices.Concat(m.inForce, p.o.Names(), p.newestVoters(), []string{p.o.Name})
	var others []string // nodes of other clusters
	for _, r := range p.node.Records(gossip.VotersRecord) {
		var v gossip.Voters
		if r.Node == p.o.Name || json.Unmarshal(r.Value, &v) != nil {
			continue
		}
		alive := r.State == cluster.Alive
		m.existing = m.existing || alive && v.Cluster != 0
		if isForeign(m.cluster, v.Cluster) {
			others = append(others, r.Node)
			if alive {
				m.foreign = append(m.foreign, r.Node)
			}
			continue
		}
		m.running[r.Node], m.newest[r.Node] = v.Wanted, v.Newest()
		if alive && slices.Contains(m.inForce, r.Node) {
			named = append(named, v.Newest()...)
		}
	}
	m.running[p.o.Name], m.newest[p.o.Name] = p.o.Names(), p.newestVoters()
	slices.Sort(named)
	m.directors = slices.DeleteFunc(slices.Compact(named), func(name string) bool {
		return name != p.o.Name && (slices.Contains(others, name) || !p.mayBeDirector(m, name))
	})
	return m
}

// isForeign reports whether two nodes belong to different clusters.
func isForeign(a, b election.ClusterID) bool { return a != 0 && b != 0 && a != b }

// mayBeDirector reports whether a voter, or a node that a file names, must be counted as a director.
func (p *peers) mayBeDirector(m *membership, name string) bool {
	inForce := slices.Contains(m.inForce, name)
	x, seen := p.node.Member(name)
	switch {
	case !inForce && m.leaving(name) && !(seen && x.State == cluster.Alive):
		return false // it has been removed
	case seen && x.Role != 0:
		return x.Role == cluster.Director
	}
	if _, listed := p.o.Voter(name); listed {
		return slices.Contains(p.o.Directors(), name)
	}
	if seen { // only its records are known
		return slices.ContainsFunc(p.node.Records(gossip.DirectorRecord), func(r cluster.Record) bool { return r.Node == name })
	}
	return inForce // it may have the only copy of a change
}

// newestVoters returns the voters in this director's file, which a reload may have changed since its start.
func (p *peers) newestVoters() []string {
	if next := p.nextVoters.Load(); next != nil {
		return *next
	}
	return p.o.Names()
}

// mostFiles reports whether f is true for the newest files of a majority of the voters in force.
func (m *membership) mostFiles(f func(voters []string) bool) bool {
	n := 0
	for _, name := range m.inForce {
		if voters, known := m.newest[name]; known && f(voters) {
			n++
		}
	}
	return 2*n > len(m.inForce)
}

// unwanted reports whether the files of most voters in force omit a node.
func (m *membership) unwanted(name string) bool {
	return m.mostFiles(func(voters []string) bool { return !slices.Contains(voters, name) })
}

// leaving reports whether a node is being removed, or has been.
func (m *membership) leaving(name string) bool {
	own, known := m.newest[name]
	return known && !slices.Contains(own, name) || m.unwanted(name)
}

// excluded reports whether a node is neither a voter in force, nor about to become one.
func (m *membership) excluded(name string) bool {
	return len(m.inForce) > 0 && !slices.Contains(m.inForce, name) &&
		!m.mostFiles(func(voters []string) bool { return slices.Contains(voters, name) })
}

// Directors returns the names of the directors of this cluster, including those that are joining or leaving.
func (d *Director) Directors() []string { return d.peers.membership().directors }

// Leaving returns the directors that are being removed from the cluster.
func (d *Director) Leaving() []string {
	m := d.peers.membership()
	return slices.DeleteFunc(slices.Clone(m.directors), func(name string) bool { return !m.leaving(name) })
}

// Foreign returns the live nodes of other clusters.
func (d *Director) Foreign() []string { return d.peers.membership().foreign }

// Voters returns the voters in force together with those in this director's file.
func (d *Director) Voters() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(d.Election.Membership().Voters(), d.Settings.Names()))))
}
