package controller

import "github.com/drover-lb/drover/api/directorstatus"

// problems returns the faults that the specification reveals.
func (t *table) problems() (out []directorstatus.Problem) {
	for i := range t.file.Spec.Services {
		s := &t.file.Spec.Services[i]
		if why := s.MixedFamilies(); why != "" && t.opts.Sync != nil {
			out = append(out, directorstatus.Problem{Code: directorstatus.MixedFamilies, Service: s.Name, Text: why})
		}
	}
	return append(out, t.lists.problems()...)
}
