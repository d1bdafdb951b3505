package server

import (
	"maps"
	"testing"
	"time"

	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/admin"
)

func TestRates(t *testing.T) {
	var r rates
	now, counted := time.Unix(1000, 0), stats.Totals{Name: "app"}
	for _, row := range []struct {
		after time.Duration
		more  uint64
		want  map[string]float64
	}{
		{0, 100, nil}, // the start of the period is unknown
		{time.Second, 50, nil},
		{9 * time.Second, 1184, map[string]float64{"app": 120}},
		{time.Second, 70, map[string]float64{"app": 120}},
		{99 * time.Second, 0, map[string]float64{"app": 0.7}},
		{10 * time.Second, 0, nil},
		{10 * time.Second, 12345, map[string]float64{"app": 1200}},
	} {
		now = now.Add(row.after)
		counted.Times.Count += row.more
		if got := r.at(now, func() []stats.Totals { return []stats.Totals{counted} }); !maps.Equal(got, row.want) {
			t.Errorf("%s and %d requests later: got %v, want %v", row.after, row.more, got, row.want)
		}
	}
}

func TestPoolIsFailingWithMostly5xx(t *testing.T) {
	var r rates
	now, pool := time.Now(), stats.Totals{Name: "shop"}
	for i, c := range []struct {
		requests, errors uint64
		want             bool
	}{{100, 100, false}, {1, 1, true}, {3, 1, false}, {4, 2, true}, {0, 0, false}} {
		pool.Times.Count += c.requests
		pool.Classes[5] += c.errors
		now = now.Add(rateTime)
		r.at(now, func() []stats.Totals { return []stats.Totals{pool} })
		if got := poolStates([]admin.BalanceStatus{{Name: "shop"}}, &r, nil)[0].Failing; got != c.want {
			t.Errorf("period %d: got %t", i, got)
		}
	}
}
