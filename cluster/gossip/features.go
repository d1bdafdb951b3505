package gossip

import "github.com/drover-lb/drover/cluster"

// memberLifeCycle is a bit in the first byte of [cluster.Member].Meta: the programs on that host read drained_members, and the node
// supports [cluster.Node.Forget].
//
// Remnant of 0.10: while a live node lacks this bit, it stores drains by address, and refuses to forget members.
const memberLifeCycle = 1 << 0

// WithoutLifeCycle returns the live nodes of releases that neither forget members nor store drains by node.
func WithoutLifeCycle(n *cluster.Node) (names []string) {
	for _, m := range n.Members() {
		if m.State == cluster.Alive && (len(m.Meta) == 0 || m.Meta[0]&memberLifeCycle == 0) {
			names = append(names, m.Name)
		}
	}
	return names
}
