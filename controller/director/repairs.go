package director

import (
	"maps"
	"slices"

	"github.com/drover-lb/drover/internal/admin"
)

// repairs contains the last repairs that each node has reported. They have been turned into events already.
type repairs map[string][]admin.Repair

// unreported returns the repairs that a node has not reported before. It compares their descriptions and their times, which are from the
// node's clock. For a new node it returns none, because the repairs may be older than the start of this director.
func (r repairs) unreported(node string, list []admin.Repair) (out []admin.Repair) {
	before, seen := r[node]
	for _, x := range list {
		if seen && !slices.ContainsFunc(before, func(y admin.Repair) bool { return y.What == x.What && y.When.Equal(x.When) }) {
			out = append(out, x)
		}
	}
	r[node] = list
	return out
}

// keep removes the nodes for which known returns false.
func (r repairs) keep(known func(node string) bool) {
	maps.DeleteFunc(r, func(node string, _ []admin.Repair) bool { return !known(node) })
}
