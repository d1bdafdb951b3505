package director

import (
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

// Each repair is returned once. Repairs older than the first report of a node are ignored.
func TestUnreportedRepairs(t *testing.T) {
	at := func(s int64, what string) admin.Repair { return admin.Repair{When: time.Unix(s, 0), What: what} }
	r := repairs{}
	for i, step := range []struct {
		list []admin.Repair
		want []string
	}{
		{[]admin.Repair{at(1, "a")}, nil},
		{[]admin.Repair{at(1, "a"), at(2, "b"), at(3, "c")}, []string{"b", "c"}},
		{[]admin.Repair{at(1, "a"), at(2, "b"), at(3, "c")}, nil},
		{[]admin.Repair{at(3, "c"), at(9000, "d")}, []string{"d"}}, // the clock of the host was ahead,
		{[]admin.Repair{at(9000, "d"), at(4, "e")}, []string{"e"}}, // and is correct again
		{nil, nil}, // the agent was restarted
		{[]admin.Repair{at(4, "a")}, []string{"a"}},
	} {
		var got []string
		for _, x := range r.unreported("web1", step.list) {
			got = append(got, x.What)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("step %d: %v, want %v", i, got, step.want)
		}
	}
	if got := r.unreported("web2", nil); got != nil {
		t.Errorf("another node: %v", got)
	}
	if got := r.unreported("web2", []admin.Repair{at(1, "a")}); len(got) != 1 {
		t.Errorf("a known node without previous repairs: %v", got)
	}
	r.keep(func(node string) bool { return node == "web2" })
	if len(r) != 1 {
		t.Errorf("kept %v", r)
	}
}
