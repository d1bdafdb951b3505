package siteview

import (
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/problem"
)

func TestDifferenceOfProblems(t *testing.T) {
	reported := api.Problem{Severity: problem.Degraded, Text: "web1 is down", Cause: "timeout"}
	for _, tc := range []struct {
		name   string
		change func(*api.Problem)
		want   int
	}{
		{"another fix", func(p *api.Problem) { p.Fix = "start it" }, 0},
		{"another severity", func(p *api.Problem) { p.Severity = problem.Critical }, 1},
		{"another text", func(p *api.Problem) { p.Text = "web2 is down" }, 1},
		{"another cause", func(p *api.Problem) { p.Cause = "connection refused" }, 1},
	} {
		found := reported
		tc.change(&found)
		if got := difference([]api.Problem{found}, []api.Problem{reported}); len(got) != tc.want {
			t.Errorf("%s: got %v, want %d new problems", tc.name, got, tc.want)
		}
	}
}
