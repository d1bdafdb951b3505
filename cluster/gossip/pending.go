package gossip

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
)

// PendingKeys returns the keys in which a reloaded cluster mapping differs from the running one, and that only a restart applies.
func PendingKeys(running, file *clusterconf.Options) (keys []string) {
	for _, k := range []struct {
		name string
		same bool
	}{
		{"name", file.Name == running.Name},
		{"label", file.Label == running.Label},
		{"address", file.Address == running.Address || !file.Address.Addr().IsValid()}, // an omitted one is detected at the start
		{"key_file", file.KeyFile == running.KeyFile},
		{"voters", slices.Equal(file.Voters, running.Voters)},
		{"join", slices.Equal(file.Join, running.Join)},
		{"lease", file.ExplicitLease == running.ExplicitLease},
		{"longest_lease", file.LongestLease == running.LongestLease},
		{"priority", file.Priority == running.Priority},
		{"preempt", file.PreemptDelay == running.PreemptDelay},
		{"sync", file.Sync == running.Sync},
	} {
		if !k.same {
			keys = append(keys, "cluster."+k.name)
		}
	}
	return keys
}

// ReportPending reports that the file of a node has changed in keys that wait for a restart; none ends that.
func ReportPending(n *cluster.Node, keys []string, fix string) error {
	const topic = "restart"
	if len(keys) == 0 {
		return Report(n, topic)
	}
	return Report(n, topic, problem.RestartPending.New(problem.Details{Fix: fix,
		Text: "the file of " + n.Name() + " has changes that take effect at its next start", Cause: strings.Join(keys, ", ")}))
}
