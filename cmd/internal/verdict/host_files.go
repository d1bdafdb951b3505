package verdict

import (
	"strings"

	"github.com/drover-lb/drover/cmd/internal/api"
)

// copyTime is how long directors may differ before that affects the verdict, in seconds. Files are copied to one after the other.
const copyTime = 10

// checkHostFiles evaluates the files that each director keeps itself.
func (s *Site) checkHostFiles(r *report) {
	for _, x := range s.Cluster.Access {
		k := accessProblem
		if x.Notice {
			k = notice
		}
		r.add(k, api.Problem{Node: x.Node, Text: x.Node + ": " + x.Text})
	}
	for _, d := range s.Cluster.Differences {
		variants := make([]string, len(d.Variants))
		for i, copies := range d.Variants {
			names := make([]string, len(copies))
			for j, c := range copies {
				names[j] = c.Node + " (" + c.Origin + ")"
			}
			variants[i] = strings.Join(names, ", ")
		}
		p := api.Problem{Text: "the directors differ in " + d.Subject, Cause: strings.Join(variants, " versus "),
			Fix: "make it the same on every director"}
		if len(d.Variants) == 2 && len(d.Variants[0]) > 1 && len(d.Variants[1]) == 1 {
			p.Node = d.Variants[1][0].Node
		}
		if d.Optional || d.Seconds < copyTime {
			r.add(notice, p)
		} else {
			r.add(directorsDiffer, p)
		}
	}
}
