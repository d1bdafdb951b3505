package verdict

import (
	"testing"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

func TestEveryProblemGetsAFix(t *testing.T) {
	v := &admin.Verdict{Problems: []problem.Problem{problem.Host.New(problem.Details{Fix: "its own"}), {Code: "of_a_later_release"}}}
	for _, k := range problem.Kinds() {
		v.Problems = append(v.Problems, k.New(problem.Details{}))
	}
	got := WithFixes(v).Problems
	for _, p := range got {
		if (p.Fix == "") != (p.Severity == problem.Notice) {
			t.Errorf("%s, which is %s, has the fix %q", p.Code, p.Severity, p.Fix)
		}
	}
	if got[0].Fix != "its own" || v.Problems[1].Fix != "" {
		t.Errorf("a fix was replaced with %q, or the original has got %q", got[0].Fix, v.Problems[1].Fix)
	}
}
