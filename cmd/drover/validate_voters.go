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
}

// voterLists has the distinct lists of the valid files so far.
type voterLists []voterList

// add returns an error if an earlier file has the same label and one of the same voters, but another list. Other files belong to other
// clusters.
func (lists *voterLists) add(path string, o *settings.Options) error {
	if o == nil || o.Standalone || len(o.Voters) == 0 {
		return nil
	}
	own := voterList{path, o.Label, o.Voters}
	for _, earlier := range *lists {
		extra, missing := own.without(earlier), earlier.without(own)
		switch {
		case earlier.label != own.label || len(extra) == len(own.voters):
		case len(extra)+len(missing) == 0:
			return nil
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
