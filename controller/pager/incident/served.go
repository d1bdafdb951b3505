package incident

import (
	"cmp"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

// An isolated director finds no active one, and opens an outage. If a sink on its own host accepts that, the incident is no longer
// tentative, and reaches the other directors after the partition. They know better.

// servedSince is the time since which this director has found each VIP served, by the same directors; zero if it has not.
type servedSince struct{ time.Time }

// observe processes an evaluation.
func (t *servedSince) observe(s *Site) {
	unserved := slices.ContainsFunc(s.Problems, func(p problem.Problem) bool { return isVacancy(p.Code) })
	if unserved || s.Starting {
		*t = servedSince{}
		return
	}
	t.Time = cmp.Or(t.Time, s.Time)
	for i := range s.Cluster.Groups {
		if since := s.Cluster.Groups[i].ActiveSince; since.After(t.Time) { // this director may have been paused
			t.Time = since
		}
	}
}

// disproves reports whether an incident claims a vacancy that has not happened. That is never so for the incidents of the sender.
func (t *servedSince) disproves(in *incident, sender string) bool {
	whileServed := !t.IsZero() && in.Opened.After(t.Time)
	return whileServed && in.Author != sender && reportsVacancy(in)
}

// reportsVacancy reports whether an incident is open, and only about VIPs that no director serves.
func reportsVacancy(in *incident) bool {
	return len(in.Problems) > 0 && !slices.ContainsFunc(in.Problems, func(w watch) bool { return !isVacancy(w.Code) })
}

func isVacancy(code string) bool {
	return code == problem.VIPDown.Code || code == problem.NoActive.Code
}
