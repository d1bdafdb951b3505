package siteview

import (
	"testing"

	"github.com/drover-lb/drover/internal/problem"
)

func TestDifferenceOfProblems(t *testing.T) {
	reported := problem.Problem{Severity: problem.Degraded, Text: "web1 is down", Cause: "timeout"}
	for _, tc := range []struct {
		name   string
		change func(*problem.Problem)
		want   int
	}{
		{"another fix", func(p *problem.Problem) { p.Fix = "start it" }, 0},
		{"another severity", func(p *problem.Problem) { p.Severity = problem.Critical }, 1},
		{"another text", func(p *problem.Problem) { p.Text = "web2 is down" }, 1},
		{"another cause", func(p *problem.Problem) { p.Cause = "connection refused" }, 1},
	} {
		found := reported
		tc.change(&found)
		if got := difference([]problem.Problem{found}, []problem.Problem{reported}); len(got) != tc.want {
			t.Errorf("%s: got %v, want %d new problems", tc.name, got, tc.want)
		}
	}
}
