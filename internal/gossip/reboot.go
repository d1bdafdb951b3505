package gossip

import (
	"time"

	"github.com/drover-lb/drover/cluster"
)

// RebootRecord is published by an agent whose host is rebooting. One that stops without it has left its pool for good.
const RebootRecord Record[Reboot] = "reboot"

// MaxReboot is how long a host may take to reboot.
const MaxReboot = 5 * time.Minute

// Reboot is the announcement of a reboot.
type Reboot struct {
	Start uint64 `json:"start"` // of the process that ends
}

// AnnounceReboot publishes that the host of n is rebooting.
func AnnounceReboot(n *cluster.Node) error {
	self, _ := n.Member(n.Name())
	return RebootRecord.Publish(n, Reboot{Start: self.Start})
}

// IsRebooting reports whether a node has left for a reboot, and has not returned.
func IsRebooting(n *cluster.Node, name string) bool {
	m, known := n.Member(name)
	start := RebootRecord.Of(n, name).Start
	return known && m.State != cluster.Alive && start >= max(m.Start, 1)
}
