package rollout

import (
	"testing"

	"github.com/drover-lb/drover/internal/health/outcome"
)

func TestQuietRouteBesideBusyOne(t *testing.T) {
	for name, x := range map[string]struct {
		usual, failed      uint64 // 5xx of the busy route, and of the quiet one since the change
		bothChange, undone bool
	}{
		"an ordinary error":               {usual: 5, failed: 1, bothChange: true},
		"three in a row":                  {usual: 5, failed: 3, bothChange: true, undone: true},
		"a site without errors":           {failed: 1, bothChange: true, undone: true},
		"only the quiet route is changed": {usual: 5, failed: 1, undone: true},
	} {
		busy, quiet := &series{concerned: x.bothChange}, &series{concerned: true}
		busy.Baseline.Served, busy.Baseline.Failed[outcome.Error] = 100, x.usual
		busy.After.Add(busy.Baseline)
		quiet.Earlier.Served, quiet.After.Failed[outcome.Error] = 3, x.failed
		c := newComparison(nil, new(difference))
		c.series = map[outcome.Subject]*series{{Kind: outcome.Route, Name: "www"}: busy, {Kind: outcome.Route, Name: "rare"}: quiet}
		if got, _ := c.evaluate(true); (len(got) > 0) != x.undone {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
