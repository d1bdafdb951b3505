package server

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/problem"
)

// sharedRestrictions returns the unenforceable restrictions of a specification, which may be nil. They have no lines, because distributors
// receive an excerpt in another format; the directors report the lines.
func sharedRestrictions(shared *distconf.File) (out conf.Errors) {
	if shared == nil {
		return nil
	}
	for _, w := range shared.Warnings.Unenforceable() {
		e := *w
		e.File, e.Pos = "the specification of the cluster", conf.Pos{}
		out = append(out, &e)
	}
	return out
}

// restrictionProblems reports the unenforceable restrictions in force.
func (s *site) restrictionProblems() (out []problem.Problem) {
	list := s.own.Warnings.Unenforceable()
	if s.own.Replicated {
		list = slices.Concat(list, sharedRestrictions(s.shared))
	}
	for _, e := range list {
		out = append(out, problem.Unenforceable.New(problem.Details{Text: problem.Unenforceable.Phrase, Cause: e.Error()}))
	}
	return out
}

// CheckStored returns the unenforceable restrictions of the specification that the distributor with the file own at path has served last.
func CheckStored(path string, own *distconf.File) error {
	if !own.Replicated {
		return nil
	}
	d, err := readLastWorking(lastWorkingPath(path, own))
	if err != nil {
		return nil // the distributor fetches it from a director
	}
	shared, err := distconf.ParseShared(path, []byte(d.Content))
	if err != nil {
		return nil // the same
	}
	return sharedRestrictions(shared).Refusal()
}
