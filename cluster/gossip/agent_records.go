package gossip

import (
	"iter"
	"net/netip"

	"github.com/drover-lb/drover/cluster"
)

// Agents yields the records of agents, without those of former nodes whose address another node has taken over, as in autoscaling.
// A node that is not alive loses its address to a live node, and to one that has started later, even after that one is gone too.
func Agents(n *cluster.Node) iter.Seq2[*cluster.Record, *Agent] {
	type owner struct {
		name  string
		alive bool
		start uint64
	}
	records, owners := AgentRecord.All(n), make(map[netip.Addr]owner)
	for r, a := range records {
		if !a.Address.IsValid() {
			continue
		}
		x := owner{r.Node, r.State == cluster.Alive, r.Version.Epoch}
		if old, taken := owners[a.Address]; !taken || x.alive && !old.alive || x.alive == old.alive && x.start > old.start {
			owners[a.Address] = x
		}
	}
	return func(yield func(*cluster.Record, *Agent) bool) {
		for r, a := range records {
			o, taken := owners[a.Address]
			if replaced := taken && r.State != cluster.Alive && o.name != r.Node; !replaced && !yield(r, a) {
				return
			}
		}
	}
}
