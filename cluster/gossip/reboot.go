package gossip

import (
	"time"

	"github.com/drover-lb/drover/cluster"
)

// RebootRecord is published by an agent whose host is rebooting. One that stops without it has left its pool for good.
const RebootRecord Record[bool] = "reboot"

// MaxReboot is how long a host may take to reboot.
const MaxReboot = 5 * time.Minute

// IsRebooting reports whether an agent has left for a reboot, and has not returned. It only reads records, because a node that has started
// since then does not list the agent as a member.
func IsRebooting(n *cluster.Node, name string) bool {
	reboot, announced := n.Record(name, RebootRecord.Key())
	agent, _ := n.Record(name, AgentRecord.Key())
	return announced && reboot.State != cluster.Alive && reboot.Version.Epoch >= agent.Version.Epoch
}
