package commands

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// worseStandbys returns the successors of a group that trackers or missing kernel modules rank below the reporting director. Clients may
// fail there, and that ranking would reverse a handover.
func worseStandbys(st *api.Cluster, g api.Group) []string {
	penalty := make(map[string]int)
	for i := range st.Trackers {
		if t := &st.Trackers[i]; t.Fails(g.Name) {
			penalty[t.Director] += t.Weight
		}
	}
	for i := range st.Members {
		m := &st.Members[i]
		penalty[m.Name] += gossip.Trackers{Modules: map[string][]string{g.Name: m.MissingModules}}.ModulePenalty(g.Name)
	}
	return slices.DeleteFunc(slices.Clone(g.Successors), func(name string) bool { return penalty[name] <= penalty[st.Node] })
}

// hasOnlyWorseStandbys reports whether the VIPs of a group could move, but only to a director with worse trackers.
func hasOnlyWorseStandbys(st *api.Cluster, g api.Group) bool {
	return len(g.VIPs) > 0 && len(g.Successors) > 0 && len(worseStandbys(st, g)) == len(g.Successors)
}

// failingTrackers describes the trackers of some directors that fail for a group, and their missing modules.
func failingTrackers(st *api.Cluster, group string, directors ...string) string {
	var texts []string
	for i := range st.Trackers {
		if t := &st.Trackers[i]; t.Fails(group) && slices.Contains(directors, t.Director) {
			texts = append(texts, t.String())
		}
	}
	for i := range st.Members {
		if m := &st.Members[i]; len(m.MissingModules) > 0 && slices.Contains(directors, m.Name) {
			texts = append(texts, fmt.Sprintf("%s lacks the kernel modules %s", m.Name, strings.Join(m.MissingModules, ", ")))
		}
	}
	return strings.Join(texts, ", and ")
}

// trackerRisk returns an error if a restart would offer a lease to worse standbys only. Keeping the lease would not help, because the
// next process must wait until it has expired.
func trackerRisk(st *api.Cluster) error {
	for _, g := range heldGroups(st) {
		if st.Mode == string(clusterconf.Lease) && hasOnlyWorseStandbys(st, g) {
			return fmt.Errorf("its VIPs would move although %s: fix that, run drover maintenance on there, or use --force",
				failingTrackers(st, g.Name, g.Successors...))
		}
	}
	return nil
}
