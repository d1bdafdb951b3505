package director

import (
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

func TestOrderOfCandidates(t *testing.T) {
	high := standing{priority: 200}
	order := []candidate{
		{standing: standing{name: "c", priority: 101}},
		{standing: standing{name: "a", priority: 100}},
		{standing: standing{name: "b", priority: 100}},
		{standing: high, incomplete: true},
		{standing: high, incomplete: true, behind: true},
		{standing: high, blocked: true},
		{standing: standing{priority: 200, penalty: 1}},
		{standing: high, leaving: true},
		{standing: high, outdated: true},
	}
	for i, worse := range order[1:] {
		if order[i].compare(worse) >= 0 || worse.compare(order[i]) <= 0 {
			t.Errorf("%+v must rank before %+v", order[i], worse)
		}
	}
}

func TestPlannedHandoversFollowTheRanking(t *testing.T) {
	for name, tc := range map[string]struct {
		giveUp func(*world)
		want   string
	}{
		"stepdown":    {func(w *world) { w.must(w.director("d1").Roles.Handover(w.t.Context(), gossip.Handover{})) }, "d3"},
		"maintenance": {func(w *world) { w.director("d1").Maintenance.Set(true) }, "d3"},
		"stop":        {func(w *world) { w.shutDown("d1") }, "d3"},
		"the best one has just failed": {func(w *world) {
			w.partition("d3", "d1", "d2")
			w.director("d1").Maintenance.Set(true)
		}, "d2"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				all := []string{"d1", "d2", "d3"}
				w.found(all, "", "default")
				w.must(w.promote("d1", "default"))
				w.shutDown("d3")
				w.configure("d3", all, "priority: 101,")
				w.boot("d3")
				time.Sleep(15 * time.Second)
				if got := w.director("d2").Standings.Ranking("default", "d1"); !slices.Equal(got, []string{"d3", "d2"}) {
					w.t.Errorf("a standby shows the ranking %v", got)
				}
				tc.giveUp(w)
				w.until(time.Second, "the successor serves", func() bool { return w.holder() == tc.want })
			})
		})
	}
}
