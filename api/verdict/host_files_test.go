package verdict

import (
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
)

func TestHostFiles(t *testing.T) {
	differ := func(seconds float64, optional bool) api.Cluster {
		return api.Cluster{Differences: []api.Difference{{Subject: "users", Seconds: seconds, Optional: optional,
			Variants: [][]api.Copy{{{Node: "d1", Origin: "/a"}, {Node: "d2", Origin: "/a"}}, {{Node: "d3", Origin: "/b"}}}}}}
	}
	const different = "the directors differ in users: d1 (/a), d2 (/a) versus d3 (/b)"
	for name, tc := range map[string]struct {
		cluster     api.Cluster
		state, text string
	}{
		"files are being copied": {differ(10-1, false), admin.Healthy, different},
		"lasting difference":     {differ(10, false), admin.Degraded, different},
		"optional difference":    {differ(10, true), admin.Healthy, different},
		"invalid line": {api.Cluster{Access: []api.AccessProblem{{Node: "d3", Problem: access.Problem{Text: "users:2"}}}},
			admin.Degraded, "d3: users:2"},
		"expiry": {api.Cluster{Access: []api.AccessProblem{{Node: "d3", Problem: access.Problem{Text: "soon", Notice: true}}}},
			admin.Healthy, "d3: soon"},
	} {
		var r report
		(&Site{Cluster: &tc.cluster}).checkHostFiles(&r)
		if v := r.verdict(""); v.State != tc.state || len(v.Problems) != 1 || Sentence(&v.Problems[0]) != tc.text || v.Problems[0].Node != "d3" {
			t.Errorf("%s: got %+v", name, v)
		}
	}
}
