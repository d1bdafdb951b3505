package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster/settings"
)

// voterList is the voters that a file lists.
type voterList struct {
	path, label string
	voters      []settings.Voter
	shared      [][2]string // the other keys that voters compare, with their values; nil if the node has no vote
}

// voterLists has the lists of the valid files so far: the first of each cluster, and that of its first voter.
type voterLists []voterList

// add returns an error if an earlier file has the same voters but another label, or the same label and only some of the voters, or if two
// voters differ in groups, mode or lease. Other files belong to other clusters.
func (lists *voterLists) add(path string, o *settings.Options) error {
	if o == nil || o.Standalone || len(o.Voters) == 0 {
		return nil
	}
	own := voterList{path, o.Label, o.Voters, sharedSettings(o)}
	for _, earlier := range *lists {
		extra, missing := own.without(earlier), earlier.without(own)
		switch {
		case earlier.label != own.label && len(extra)+len(missing) == 0:
			return fmt.Errorf("%s: cluster: label: %q differs from %q in %s, which has the same voters: nodes with different labels ignore "+
				"each other; validate the files of different clusters separately", path, own.label, earlier.label, earlier.path)
		case earlier.label != own.label || len(extra) == len(own.voters):
		case len(extra)+len(missing) == 0:
			if own.shared == nil || earlier.shared != nil {
				return own.compareShared(earlier)
			}
		default:
			return fmt.Errorf("%s: cluster: voters: differ from those in %s (only here: %s; only there: %s): all nodes of a cluster must "+
				"list the same voters; validate the files of different clusters separately", path, earlier.path, listOrNone(extra), listOrNone(missing))
		}
	}
	*lists = append(*lists, own)
	return nil
}

// without describes the voters that the other list lacks.
func (l voterList) without(other voterList) (out []string) {
	for _, v := range l.voters {
		if slices.Contains(other.voters, v) {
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

// sharedSettings returns [voterList.shared]. A file without a name or an address may be that of any voter.
func sharedSettings(o *settings.Options) [][2]string {
	if !slices.ContainsFunc(o.Voters, func(v settings.Voter) bool {
		return v.Name == o.Name || o.Name == "" && (!o.Address.IsValid() || v.Address == o.Address)
	}) {
		return nil
	}
	groups := "[" + strings.Join(slices.Sorted(slices.Values(o.Groups)), ", ") + "]"
	return [][2]string{{"groups", groups}, {"mode", string(o.Mode)}, {"lease", o.Lease.String()}}
}

func (l voterList) compareShared(other voterList) error {
	for i, x := range l.shared {
		if x != other.shared[i] {
			return fmt.Errorf("%s: cluster: %s: %s differs from %s in %s: all voters must have the same groups, mode and lease, "+
				"or their votes are ignored", l.path, x[0], x[1], other.shared[i][1], other.path)
		}
	}
	return nil
}
