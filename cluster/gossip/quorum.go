package gossip

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Quorum describes the votes that a director can get.
type Quorum struct {
	Missing  map[string]string `json:"missing,omitempty"`  // voters that could not vote for it, with reasons
	Outdated bool              `json:"outdated,omitempty"` // voters would reject its version of the specification
	Leases   []string          `json:"leases,omitempty"`   // the groups that it has leased
	Alone    []string          `json:"alone,omitempty"`    // the groups that it serves without a majority
	Needs    []string          `json:"needs,omitempty"`    // the voters whose restart would interrupt a group that it serves
}

// Gateways has the next hop to each voter that a node reaches through a single router.
type Gateways map[string]netip.Addr

const gatewaysInterval = 5 * time.Second

// AnnounceGateways publishes the [Gateways] of this voter until ctx ends. Only directors know which of them are VIPs.
func AnnounceGateways(ctx context.Context, n *cluster.Node, o *clusterconf.Options, log *slog.Logger,
	gateway func(to, from netip.Addr) netip.Addr) {
	for ok := o.Mode == clusterconf.Lease; ok; ok = wakeup.Sleep(ctx, wakeup.Aligned(gatewaysInterval)) {
		self, _ := n.Member(o.Name)
		out := make(Gateways)
		for _, v := range o.Voters {
			if hop := gateway(v.Address.Addr(), self.Address.Addr()); hop.IsValid() {
				out[v.Name] = hop
			}
		}
		if err := GatewaysRecord.Publish(n, out); err != nil {
			log.Warn("failed to announce the routes to the voters", "error", err)
		}
	}
}
