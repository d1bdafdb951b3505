package verdict

import (
	"strings"

	"github.com/drover-lb/drover/internal/problem"
)

// checkHostFiles evaluates the files that each director keeps itself.
func (s *Site) checkHostFiles(r *report) {
	for _, x := range s.Cluster.Access {
		k := problem.Access
		p := problem.Details{Node: x.Node, Subject: x.Certificate, Text: x.Node + ": " + x.Text}
		if x.Certificate != "" {
			k, p.Severity = problem.OfValidity(x.Notice), problem.Degraded
		} else if x.Notice {
			k = problem.Remark
		}
		r.add(k, p)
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
		p := problem.Details{Subject: d.Subject, Text: "the directors differ in " + d.Subject, Cause: strings.Join(variants, " versus "),
			Fix: "make it the same on every director"}
		if len(d.Variants) == 2 && len(d.Variants[0]) > 1 && len(d.Variants[1]) == 1 {
			p.Node = d.Variants[1][0].Node
		}
		if d.Optional || d.Seconds < problem.DirectorsDiffer.Grace.Seconds() { // files are copied to one director after the other
			r.add(problem.Remark, p)
		} else {
			r.add(problem.DirectorsDiffer, p)
		}
	}
}
