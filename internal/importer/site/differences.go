package site

import (
	"strings"

	"github.com/drover-lb/drover/internal/importer"
)

// Differs records that the result lacks a written value, which changes the behaviour without serving wrong content or opening anything.
// The report names the line, but the translation still counts as exact.
func (s *Statement) Differs(why string) {
	if s != nil {
		s.Done("")
		_, s.difference = importer.Heavier(0, s.difference, 0, withoutSecrets(why))
	}
}

// Unneeded is like Differs for a value that only concerns the internals of the old proxy.
func (s *Statement) Unneeded(why string) {
	if s != nil {
		s.Done(why)
		s.unneeded = why
	}
}

// Differences returns the lines of the report for [Statement.Differs].
func (s *Site) Differences() []string {
	return s.listByReason(func(st *Statement) string { return st.difference })
}

// UnneededLines returns the lines of the report for [Statement.Unneeded].
func (s *Site) UnneededLines() []string {
	return s.listByReason(func(st *Statement) string { return st.unneeded })
}

// listByReason returns a line for each directive with a reason. Equal directives share a line, which begins with all their places.
func (s *Site) listByReason(reason func(*Statement) string) (out []string) {
	places, seen := map[string][]string{}, map[string]bool{}
	for _, section := range s.Sections {
		for _, st := range section.Statements {
			if reason(st) == "" {
				continue
			}
			at, text := st.Place.String(), st.What+": "+reason(st)
			if places[text] == nil {
				out = append(out, text)
			}
			if !seen[at+text] {
				seen[at+text], places[text] = true, append(places[text], at)
			}
		}
	}
	for i, text := range out {
		out[i] = strings.Join(places[text], ", ") + ": " + text
	}
	return out
}
