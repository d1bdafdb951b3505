package incident

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

// servedPeriod is a time throughout which each group has had an active director. The zero value is empty.
type servedPeriod struct{ from, to time.Time }

// servedPeriodOf returns the period that ends with an evaluation. It is empty while a VIP is not served.
func servedPeriodOf(s *Site) (p servedPeriod) {
	if slices.ContainsFunc(s.Problems, func(x problem.Problem) bool { return isVacancy(x.Code) }) {
		return p
	}
	for i := range s.Cluster.Groups {
		since := s.Cluster.Groups[i].ActiveSince
		if since.IsZero() {
			return servedPeriod{}
		}
		p = servedPeriod{slices.MaxFunc([]time.Time{p.from, since}, time.Time.Compare), s.Time}
	}
	return p
}

// disproves reports whether an incident is only about the lack of an active director, and has begun within the period. Its author was
// then cut off.
func (p servedPeriod) disproves(in *incident) bool {
	within := in.Opened.After(p.from) && in.Opened.Before(p.to)
	return within && !slices.ContainsFunc(in.Problems, func(w watch) bool { return !isVacancy(w.Code) })
}

func isVacancy(code string) bool {
	return code == problem.VIPDown.Code || code == problem.NoActive.Code
}
