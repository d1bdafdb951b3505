package gossip

import (
	"net/netip"

	"github.com/drover-lb/drover/cluster/election"
)

// Holding describes the VIPs that are on a director's host. Directors also read it from those of other clusters.
type Holding struct {
	Cluster election.ClusterID `json:"cluster,omitzero"`
	// Election is equal on directors with the same groups, mode and lease.
	Election string `json:"election"`
	// Applied is a version of the specification. The director holds no VIP according to an earlier one.
	Applied string          `json:"applied,omitempty"`
	Groups  map[string]Held `json:"groups,omitempty"`
	// Waits is set while the director keeps a VIP that moves between its groups. Applied then only advances after the other directors.
	Waits bool `json:"waits,omitempty"`
	// Unserved has the VIPs that the director cannot serve although it is active for them.
	Unserved []netip.Addr `json:"unserved,omitempty"`
	// Static has the first few VIPs with a lease that another program has added permanently, and that the director does not adopt.
	Static []netip.Addr `json:"static,omitempty"`
}

// Held has the VIPs that a director holds for a group.
type Held struct {
	Epoch uint64       `json:"epoch"`
	VIPs  []netip.Addr `json:"vips"`
}
