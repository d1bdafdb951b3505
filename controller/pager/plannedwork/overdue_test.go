package plannedwork

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

func TestOverdueNamesTheCommand(t *testing.T) {
	maintenance := map[string]gossip.Ineligibility{"default": {Code: gossip.InMaintenance, Text: "x"}}
	w := Work{Servers: make(Servers), Cluster: &api.Cluster{Node: "d1", Groups: []api.Group{{Name: "default", Active: "d1"}},
		Members: []api.Member{
			{Name: "d1", Role: "director", State: "alive"},
			{Name: "d2", Role: "director", State: "alive", Ineligible: maintenance},
			{Name: "d3", Role: "director", State: "left"},
			{Name: "proxy1", State: "alive",
				Distributor: &gossip.Distributing{Out: map[string]string{"shop/app1": "off", "blog/app2": "off", "shop/app3": "down"}}},
			{Name: "proxy2", State: "failed", Distributor: &gossip.Distributing{Out: map[string]string{"shop/app4": "off"}}},
		}}}
	w.Servers.Add(&api.Service{Name: "web", Servers: []api.Server{{Name: "web1", State: admin.Drained, Health: "down", Drain: new(api.Drain),
		Reasons: []api.Reason{{Source: "specification", Change: "drover server undrain web web1"}}}}})
	standby := problem.StandbyUnavailable.New(problem.Details{Node: "d2"})
	for fix, p := range map[string]problem.Problem{
		"drover server undrain web web1":   problem.NoRedundancy.New(problem.Details{Service: "web"}),
		"drover server undrain app1":       problem.NoRedundancy.New(problem.Details{Pool: "shop"}),
		"run drover maintenance off on d2": standby,
	} {
		if got, ok := w.Overdue(&p); !ok || got.Fix != fix {
			t.Errorf("got %q, %t; want %q", got.Fix, ok, fix)
		}
	}
	if _, ok := w.Overdue(new(problem.StandbyUnavailable.New(problem.Details{Node: "d3"}))); ok {
		t.Error("a stop is taken for a maintenance")
	}
	if _, ok := w.Overdue(new(problem.Routing.New(problem.Details{Node: "d2"}))); ok {
		t.Error("the withdrawn routes of a maintenance are overdue")
	}
	w.Cluster.Members[2].State = "alive"
	if _, ok := w.Overdue(&standby); ok {
		t.Error("a maintenance is overdue although another standby remains")
	}
	w.Cluster.Members[2].Ineligible = map[string]gossip.Ineligibility{"default": {Text: "a tracker fails"}}
	if _, ok := w.Overdue(&standby); !ok {
		t.Error("a standby counts although it cannot take over")
	}
	w.Cluster.Node, w.Cluster.Maintenance, w.Cluster.Members[1].Ineligible = "d2", true, nil
	if _, ok := w.Overdue(&standby); !ok {
		t.Error("a director ignores its own maintenance")
	}
}

func TestDaemonThatKeepsRestarting(t *testing.T) {
	for _, c := range []struct {
		restarts int
		pause    time.Duration
		want     bool
	}{{3, 25 * time.Second, false}, {4, 25 * time.Second, true}, {20, 3 * time.Minute, true}, {20, 4 * time.Minute, false}} {
		var stops Stops
		now, m := time.Now(), cluster.Member{Name: "d2", State: cluster.Alive}
		for range c.restarts + 1 {
			now = now.Add(c.pause)
			m.State, m.Since = cluster.Left, now
			stops.Observe([]Node{{Member: m}}, now)
			m.State, m.Start = cluster.Alive, m.Start+1
			stops.Observe([]Node{{Member: m}}, now)
		}
		if got := len(stops.Restarts(now)) > 0; got != c.want || stops.ExcusesNode("d2", now) == c.want {
			t.Errorf("%+v: got %t, and the excuse is %t", c, got, stops.ExcusesNode("d2", now))
		}
		if got := stops.Restarts(now.Add(MaxAbsence)); len(got) > 0 {
			t.Errorf("%+v: after 5 minutes, got %v", c, got)
		}
	}
}
