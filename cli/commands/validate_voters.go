package commands

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// voterList has the cluster settings of a file.
type voterList struct {
	path     string
	director bool
	*clusterconf.Options
}

// voterLists has the valid files so far.
type voterLists []voterList

// add returns an error if a file contradicts an earlier one of its cluster.
func (lists *voterLists) add(own voterList) error {
	if own.Options == nil || own.Standalone {
		return nil
	}
	for _, earlier := range *lists {
		if err := cmp.Or(own.compareVoters(earlier), own.checkJoin(earlier), earlier.checkJoin(own)); err != nil {
			return err
		}
	}
	*lists = append(*lists, own)
	return nil
}

// compareVoters compares files that have the same voters, or the same label and some of them. Others belong to different clusters.
func (l voterList) compareVoters(other voterList) error {
	extra, missing := l.without(other), other.without(l)
	switch {
	case len(extra) == len(l.Voters):
	case len(extra)+len(missing) == 0:
		return cmp.Or(l.compareLabel(other), l.compareShared(other))
	case l.Label == other.Label:
		return fmt.Errorf("%s: cluster: voters: differ from those in %s (only here: %s; only there: %s): all nodes of a cluster must "+
			"list the same voters; validate the files of different clusters separately", l.path, other.path, listOrNone(extra), listOrNone(missing))
	}
	return nil
}

// checkJoin compares a file without voters with one that lists a voter which it joins.
func (l voterList) checkJoin(other voterList) error {
	if len(l.Voters) > 0 || !slices.ContainsFunc(other.Voters, func(v clusterconf.Voter) bool { return slices.Contains(l.Join, v.Address) }) {
		return nil
	}
	if slices.ContainsFunc(other.Voters, func(v clusterconf.Voter) bool { return v.Address == l.Address }) {
		return fmt.Errorf("%s: cluster: voters: is missing, so this node does not vote, although %s lists it: copy voters, groups, mode "+
			"and lease from there", l.path, other.path)
	}
	return l.compareLabel(other)
}

func (l voterList) compareLabel(other voterList) error {
	if l.Label == other.Label {
		return nil
	}
	return fmt.Errorf("%s: cluster: label: %q differs from %q in %s: nodes with different labels ignore each other; validate the files "+
		"of different clusters separately", l.path, l.Label, other.Label, other.path)
}

// without describes the voters that the other list lacks.
func (l voterList) without(other voterList) (out []string) {
	for _, v := range l.Voters {
		if slices.Contains(other.Voters, v) {
			continue
		}
		text := v.Name + " at " + v.Address.String()
		if v.Director {
			text = "director " + text
		}
		out = append(out, text)
	}
	return out
}

func listOrNone(list []string) string {
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, ", ")
}

// votes reports whether the node is a voter. A file without a name or an address may belong to any voter.
func (l voterList) votes() bool {
	return slices.ContainsFunc(l.Voters, func(v clusterconf.Voter) bool {
		return v.Name == l.Name || l.Name == "" && (!l.Address.IsValid() || v.Address == l.Address)
	})
}

// shared returns the keys that voters compare, with their values.
func (l voterList) shared() [][2]string {
	groups := "[" + strings.Join(slices.Sorted(slices.Values(l.Groups)), ", ") + "]"
	return [][2]string{{"groups", groups}, {"mode", string(l.Mode)}, {"lease", l.Lease.String()}}
}

// syncChannel returns the settings that directors must share to synchronise connections; "" if the node does not synchronise.
func (l voterList) syncChannel() string {
	if !l.director || !l.Sync.Enabled {
		return ""
	}
	group := cmp.Or(l.Sync.Group, clusterconf.DefaultSyncGroup())
	return fmt.Sprintf("{id: %d, group: %s, port: %d}", l.Sync.ID, group, l.Sync.Port)
}

func (l voterList) compareShared(other voterList) error {
	if !l.votes() || !other.votes() {
		return nil
	}
	want := other.shared()
	for i, x := range l.shared() {
		if x != want[i] {
			return fmt.Errorf("%s: cluster: %s: %s differs from %s in %s: all voters must have the same groups, mode and lease, "+
				"or their votes are ignored", l.path, x[0], x[1], want[i][1], other.path)
		}
	}
	if a, b := l.syncChannel(), other.syncChannel(); a != b && a != "" && b != "" {
		return fmt.Errorf("%s: cluster: sync: %s differs from %s in %s: these directors could not synchronise their connections",
			l.path, a, b, other.path)
	}
	return nil
}
