package peers

import (
	"fmt"
	"slices"
	"sync"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Membership is a view of who belongs to the cluster. It starts from the voters in force: a file only shows who is joining or leaving.
type Membership struct {
	inputs  membershipInputs
	alive   func() map[string]gossip.Director // see [Peers.Alive]
	cluster election.ClusterID
	inForce []string            // old and new voters of all groups; empty without lists
	Running map[string][]string // by node: the voters in the file with which its daemon has started
	newest  map[string][]string // by node: the voters in the newest file that its daemon has read

	// Directors are the directors in force and those that are joining, sorted. This one is included even if it is neither.
	Directors []string
	Foreign   []string // live nodes of other clusters
	Existing  bool     // a live node belongs to a cluster
}

// membershipInputs identifies everything from which a [Membership] is derived.
type membershipInputs struct {
	revision   uint64 // of the node
	nextVoters *[]string
	own        lease.Membership
}

func (a *membershipInputs) equal(b *membershipInputs) bool {
	return a.revision == b.revision && a.nextVoters == b.nextVoters && a.own.Equal(b.own)
}

// Membership returns the current view. The caller must not modify it.
func (p *Peers) Membership() *Membership {
	inputs := membershipInputs{p.node.Revision(), p.nextVoters.Load(), p.election.Membership()}
	m := p.membership.Load()
	if m == nil || !m.inputs.equal(&inputs) {
		m = p.deriveMembership(&inputs)
		p.membership.Store(m)
	}
	return m
}

func (p *Peers) deriveMembership(inputs *membershipInputs) *Membership {
	m := &Membership{inputs: *inputs, Running: make(map[string][]string), newest: make(map[string][]string)}
	own := inputs.own
	m.cluster, m.inForce = own.Identity.Cluster(), own.Voters()
	named := slices.Concat(m.inForce, p.o.Names(), p.newestVoters(), []string{p.o.Name})
	var others []string // nodes of other clusters
	for r, v := range gossip.VotersRecord.All(p.node) {
		if r.Node == p.o.Name {
			continue
		}
		alive := r.State == cluster.Alive
		m.Existing = m.Existing || alive && v.Cluster != 0
		if IsForeign(m.cluster, v.Cluster) {
			others = append(others, r.Node)
			if alive {
				m.Foreign = append(m.Foreign, r.Node)
			}
			continue
		}
		m.Running[r.Node], m.newest[r.Node] = v.Wanted, v.Newest()
		if alive && slices.Contains(m.inForce, r.Node) {
			named = append(named, v.Newest()...)
		}
	}
	m.Running[p.o.Name], m.newest[p.o.Name] = p.o.Names(), p.newestVoters()
	slices.Sort(named)
	m.Directors = slices.DeleteFunc(slices.Compact(named), func(name string) bool {
		return name != p.o.Name && (slices.Contains(others, name) || !p.mayBeDirector(m, name))
	})
	m.alive = sync.OnceValue(func() map[string]gossip.Director { return p.announcementsOf(m.Directors) })
	return m
}

// IsForeign reports whether two nodes belong to different clusters.
func IsForeign(a, b election.ClusterID) bool { return a != 0 && b != 0 && a != b }

// mayBeDirector reports whether a voter, or a node that a file names, must be counted as a director.
func (p *Peers) mayBeDirector(m *Membership, name string) bool {
	inForce := slices.Contains(m.inForce, name)
	x, seen := p.node.Member(name)
	switch {
	case !inForce && m.Leaving(name) && !(seen && x.State == cluster.Alive):
		return false // it has been removed
	case seen && x.Role != 0:
		return x.Role == cluster.Director
	}
	if _, listed := p.o.Voter(name); listed {
		return slices.Contains(p.o.Directors(), name)
	}
	if seen { // only its records are known
		_, announced := p.node.Record(name, gossip.DirectorRecord.Key())
		return announced
	}
	return inForce // it may have the only copy of a change
}

// NextVoters returns the voters in this director's file if a reload has changed them; otherwise nil.
func (p *Peers) NextVoters() *[]string { return p.nextVoters.Load() }

// SetNextVoters sets the result of [Peers.NextVoters].
func (p *Peers) SetNextVoters(names *[]string) { p.nextVoters.Store(names) }

// newestVoters returns the voters in this director's file, which a reload may have changed since its start.
func (p *Peers) newestVoters() []string {
	if next := p.nextVoters.Load(); next != nil {
		return *next
	}
	return p.o.Names()
}

// mostFiles reports whether f is true for the newest files of a majority of the voters in force.
func (m *Membership) mostFiles(f func(voters []string) bool) bool {
	n := 0
	for _, name := range m.inForce {
		if voters, known := m.newest[name]; known && f(voters) {
			n++
		}
	}
	return 2*n > len(m.inForce)
}

// Unwanted reports whether the files of most voters in force omit a node.
func (m *Membership) Unwanted(name string) bool {
	return m.mostFiles(func(voters []string) bool { return !slices.Contains(voters, name) })
}

// Leaving reports whether a node is being removed, or has been.
func (m *Membership) Leaving(name string) bool {
	own, known := m.newest[name]
	return known && !slices.Contains(own, name) || m.Unwanted(name)
}

// Excluded reports whether a node is neither a voter in force, nor about to become one.
func (m *Membership) Excluded(name string) bool {
	return len(m.inForce) > 0 && !slices.Contains(m.inForce, name) &&
		!m.mostFiles(func(voters []string) bool { return slices.Contains(voters, name) })
}

// ForeignWarning returns the message about a node of another cluster, and how to fix that.
func ForeignWarning(node string) string {
	return fmt.Sprintf("%s belongs to another cluster, so its votes and its specification are ignored; "+
		"to make a node join the other side, stop it, empty its /var/lib/drover, and start it with existing: true", node)
}

// ElectionOf returns the [gossip.Holding.Election] of a director with these settings.
func ElectionOf(o *clusterconf.Options) string {
	return fmt.Sprintf("%s %s %v", o.Mode, o.Lease, slices.Sorted(slices.Values(o.Groups)))
}
