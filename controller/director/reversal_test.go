package director

import (
	"errors"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

func TestReverser(t *testing.T) {
	for name, c := range map[string]struct {
		active   standing
		to, want string
		byName   bool
	}{
		"a promotion":         {active: standing{priority: 110, preempts: true}, to: "d2", want: "d1"},
		"a step-down":         {active: standing{priority: 110, preempts: true}, want: "d1"},
		"to the best one":     {active: standing{priority: 110, preempts: true}, to: "d1"},
		"without preempt":     {active: standing{priority: 110}, to: "d2"},
		"a lower priority":    {active: standing{priority: 90, preempts: true}, to: "d2"},
		"a tie with leases":   {active: standing{priority: 100, preempts: true}, to: "d2"},
		"a tie by priority":   {active: standing{priority: 100, preempts: true}, to: "d2", byName: true, want: "d1"},
		"its tracker fails":   {active: standing{priority: 110, preempts: true, penalty: 1}, to: "d2"},
		"to a failed tracker": {active: standing{priority: 90}, to: "d3", want: "d2"},
	} {
		c.active.name, c.active.active = "d1", true
		all := []standing{{name: "d2", priority: 100}, {name: "d3", priority: 200, penalty: 2}, c.active}
		if got, why := reverser(all, c.to, c.byName); got != c.want {
			t.Errorf("%s: got %q (%s), want %q", name, got, why, c.want)
		}
	}
}

// Each director predicts the reversal, which then happens.
func TestReversalIsPredicted(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "", "default")
		w.shutDown("d1")
		w.configure("d1", firstVoters, "priority: 150, preempt: 1s,")
		w.boot("d1")
		toD2 := gossip.Handover{To: "d2"}
		w.until(30*time.Second, "both warn", func() bool {
			return w.holder() == "d1" && len(w.director("d1").Standings.Reversals(toD2)) == 1 && len(w.director("d2").Standings.Reversals(toD2)) == 1
		})
		w.must(w.director("d2").Roles.Handover(w.t.Context(), toD2))
		w.until(30*time.Second, "d1 preempts", func() bool { return w.holder() == "d1" })
	})
}

func TestLateHandoverIsUnknown(t *testing.T) {
	for _, through := range []string{"d1", "d2"} {
		simulate(t, func(w *world) {
			w.found(firstVoters, "", "default")
			w.must(w.director("d1").Roles.Handover(w.t.Context(), gossip.Handover{To: "d1"}))
			w.partition("d2", "d1", "w1")
			err := w.director(through).Roles.Handover(w.t.Context(), gossip.Handover{To: "d2"})
			if e, ok := errors.AsType[*admin.Error](err); err == nil || through == "d2" && (!ok || e.Outcome != admin.Unknown) {
				w.t.Errorf("through %s: got %v", through, err)
			}
		})
	}
}
