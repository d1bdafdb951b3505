package gossip

import (
	"log/slog"
	"slices"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Voters is announced by a voter in a replicated record.
type Voters struct {
	Wanted []string `json:"wanted"` // the voters in the file with which it has started
	// Next has the voters in its file if they have changed since its start.
	Next []string `json:"next,omitempty"`
	// InForce has the voters in force, during a change the old and the new ones.
	InForce []string           `json:"in_force,omitempty"`
	Cluster election.ClusterID `json:"cluster,omitzero"` // once it is final
}

// Newest returns the voters in the newest file that the node has read.
func (v *Voters) Newest() []string {
	if v.Next != nil {
		return v.Next
	}
	return v.Wanted
}

// PublishVoters announces the voters of a node; see [Voters].
func PublishVoters(n *cluster.Node, o *clusterconf.Options, m lease.Membership, next []string) error {
	return VotersRecord.Publish(n, Voters{Wanted: o.Names(), Next: next, InForce: m.Voters(), Cluster: m.Identity.Cluster()})
}

// Directors returns the directors of a cluster for a node that is none of them. named are those in its file. Those that they know as
// voters are added, because the file may be older or newer than the list in force. If the file names none, all nodes with the role of a
// director count.
func Directors(n *cluster.Node, named []string) []string {
	out := slices.Clone(named)
	if len(named) == 0 {
		for _, r := range DirectorRecord.Raw(n) {
			if m, ok := n.Member(r.Node); ok && m.Role == cluster.Director {
				out = append(out, m.Name)
			}
		}
		return out
	}
	for r, v := range VotersRecord.All(n) {
		if !slices.Contains(named, r.Node) {
			continue
		}
		for _, name := range slices.Concat(v.InForce, v.Newest()) {
			if m, ok := n.Member(name); ok && m.Role == cluster.Director && !slices.Contains(out, name) {
				out = append(out, name)
			}
		}
	}
	return out
}

// IsVoter reports whether a node votes: because its file names it, or because the list in force still does. Without voters in its
// file, it never votes, as it then lacks the other settings of the election, too.
func IsVoter(o *clusterconf.Options, dataDir string) bool {
	hasList := dataDir != "" && len(o.Voters) > 0 && o.Mode != clusterconf.Priority
	if _, votes := o.Voter(o.Name); votes || !hasList {
		return votes
	}
	f, err := lease.OpenVoters(dataDir, o.Name)
	return err == nil && f.Names(o.Name)
}

func openVoters(o *clusterconf.Options, dataDir string, log *slog.Logger) *lease.VoterFile {
	f, err := lease.OpenVoters(dataDir, o.Name)
	if err != nil {
		log.Error("the voters in force are not known here; this node takes them from the cluster", "error", err)
	}
	return f
}
