package gossip

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/cluster"
)

// AgentRecords returns the records of agents, without those of former nodes whose address another node has taken over, as in autoscaling.
// A node that is not alive loses its address to a live node, and to one that has started later, even after that one is gone too.
func AgentRecords(n *cluster.Node, decoded *Decoded[Agent]) []cluster.Record {
	type owner struct {
		name  string
		alive bool
		start uint64
	}
	records := n.Records(AgentRecord)
	owners := make(map[netip.Addr]owner, len(records))
	for i := range records {
		r := &records[i]
		a, ok := decoded.Get(r)
		if !ok || !a.Address.IsValid() {
			continue
		}
		x := owner{r.Node, r.State == cluster.Alive, r.Version.Epoch}
		if old, taken := owners[a.Address]; !taken || x.alive && !old.alive || x.alive == old.alive && x.start > old.start {
			owners[a.Address] = x
		}
	}
	return slices.DeleteFunc(records, func(r cluster.Record) bool {
		a, _ := decoded.Get(&r)
		o, taken := owners[a.Address]
		return taken && r.State != cluster.Alive && o.name != r.Node
	})
}
