package page

import (
	"fmt"
	"slices"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/web/trends"
	"github.com/drover-lb/drover/internal/admin"
)

func TestChartRows(t *testing.T) {
	drained := &api.Drain{State: admin.Drained}
	var rows map[string]trends.Row
	observer := newChartRows(func(all map[string]trends.Row) { rows = all })
	for _, s := range []api.Service{
		{Service: "TCP 192.0.2.10:80", Counts: api.Counts{Active: 3, Inactive: 4}, Traffic: api.Traffic{Connections: 100}, Servers: []api.Server{
			{Name: "web1", State: admin.In, LastCheck: &healthcheck.LastCheck{Took: 0.002}}, {Name: "web2", State: api.Out},
			{Name: "web3", State: api.Out, Drain: drained}}},
		{Service: "TCP 192.0.2.10:443", Counts: api.Counts{Active: 1}, Traffic: api.Traffic{Connections: 50}, Servers: []api.Server{
			{Name: "web1", State: admin.In, LastCheck: &healthcheck.LastCheck{Took: 0.5}}, {Name: "web2", State: api.Out}}},
	} {
		observer.Add(&s)
	}
	observer.End([]string{"d1", "d2"})
	for name, want := range map[string][]float64{"": {0, 8, 1, 0.5}, "TCP 192.0.2.10:80": {100, 7, 1, 0.002}, "TCP 192.0.2.10:443": {50, 1, 1, 0.5}} {
		if got := rows[name]; !slices.Equal(got.Values, want) || got.Basis != "d1,d2" {
			t.Errorf("%q: %v, want %v", name, got, want)
		}
	}
}

func TestChartsHaveAGapWithoutTheActiveDirector(t *testing.T) {
	var rows map[string]trends.Row
	observer := newChartRows(func(all map[string]trends.Row) { rows = all })
	observer.Add(&api.Service{Service: "web", Active: "d1"})
	observer.Add(&api.Service{Service: "shop", Active: "d2", Counts: api.Counts{Active: 3}})
	observer.Add(&api.Service{Service: "mail", State: api.Standby})
	observer.End([]string{"d2"})
	for name, want := range map[string]string{"": "[0 NaN 0 NaN]", "web": "[NaN NaN 0 NaN]", "shop": "[0 3 0 NaN]",
		"mail": "[NaN NaN 0 NaN]"} {
		if got := fmt.Sprint(rows[name].Values); got != want {
			t.Errorf("%q: %s, want %s", name, got, want)
		}
	}
}
