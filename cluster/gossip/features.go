package gossip

import "github.com/drover-lb/drover/cluster"

// memberLifeCycle is a bit in the first byte of [cluster.Member].Meta: the programs on that host read drained_members, and the node
// supports [cluster.Node.Forget].
//
// Remnant of 0.10: while a live node lacks this bit, it stores drains by address, and refuses to forget members.
const memberLifeCycle = 1 << 0

// isDistributor is another bit of that byte. A distributor has the role [cluster.Witness], because 0.10 rejects nodes with a new role.
const isDistributor = 1 << 1

// roleName returns the role of a member as operators know it.
func roleName(m *cluster.Member) string {
	if len(m.Meta) > 0 && m.Meta[0]&isDistributor != 0 {
		return "distributor"
	}
	return m.Role.String()
}
