package plannedwork

import (
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

func TestStops(t *testing.T) {
	type step struct {
		second     int
		state      cluster.State
		start      uint64
		restarting bool
		excused    bool
	}
	const alive, left, failed = cluster.Alive, cluster.Left, cluster.Failed
	for name, steps := range map[string][]step{
		"vanishes":          {{0, alive, 1, false, false}, {2, failed, 1, false, false}},
		"stays away":        {{0, left, 1, false, true}, {299, left, 1, false, true}, {301, left, 1, false, false}},
		"reboots":           {{0, left, 1, false, true}, {90, alive, 2, false, true}, {121, alive, 2, false, false}},
		"returns, and dies": {{0, left, 1, false, true}, {10, alive, 2, false, true}, {12, failed, 2, false, false}},
		"fails to restart":  {{0, alive, 1, true, true}, {9, failed, 1, true, true}, {301, failed, 1, true, false}},
		"restarts twice":    {{0, alive, 1, true, true}, {290, alive, 2, false, true}, {295, alive, 2, true, true}, {310, failed, 2, true, true}},
		"runs on": {{0, alive, 1, false, false}, {1, alive, 1, false, false}, {2, alive, 1, false, false}, {3, alive, 1, false, false},
			{4, left, 1, false, true}},
		"is only seen stopped": {{0, left, 1, false, true}, {1, left, 2, false, true}, {2, left, 3, false, true}, {3, left, 4, false, true},
			{4, left, 5, false, true}},
		"keeps crashing": {{0, alive, 1, false, false}, {2, alive, 2, false, true}, {10, alive, 3, false, true}, {18, alive, 4, false, false}},
	} {
		var stops Stops
		began, address := time.Now(), netip.MustParseAddrPort("10.0.0.1:7946")
		for _, x := range steps {
			now := began.Add(time.Duration(x.second) * time.Second)
			m := cluster.Member{Name: "d1", Role: cluster.Director, Address: address, State: x.state, Since: began, Start: x.start}
			stops.Observe([]Node{{m, x.restarting}}, now)
			if stops.ExcusesNode("d1", now) != x.excused || stops.ExcusesServer("listed", address.Addr(), now) != x.excused {
				t.Errorf("%s: after %d s, want excused %t", name, x.second, x.excused)
			}
		}
	}
}

func TestExplains(t *testing.T) {
	now, host := time.Now(), netip.MustParseAddrPort("10.0.0.1:7946")
	w := Work{Stops: new(Stops), Now: now,
		Cluster: &api.Cluster{Node: "d2", Groups: []api.Group{{Name: "default", Rivals: []api.Rival{{Name: "hung"}}}}, Members: []api.Member{
			{Name: "d1", Voter: true, State: "left"},
			{Name: "d3", Voter: true, State: "alive",
				Ineligible: map[string]gossip.Ineligibility{"default": {Code: gossip.InMaintenance, Text: "x"}}},
			{Name: "gone", State: "failed"},
		}},
		Servers: Servers{
			"drained": {Node: "drained", Drained: true, Services: []string{"web", "mail"}},
			"gone":    {Node: "gone", Services: []string{"mail"}},
		}}
	w.Stops.Observe([]Node{
		{Member: cluster.Member{Name: "d1", Role: cluster.Director, Address: host, State: cluster.Left, Since: now}},
		{Member: cluster.Member{Name: "web1", Role: cluster.RealServer, Address: host, State: cluster.Alive}},
		{Member: cluster.Member{Name: "web2", Role: cluster.RealServer, State: cluster.Left, Since: now}},
	}, now)
	for _, c := range []struct {
		kind    *problem.Kind
		details problem.Details
		want    bool
	}{
		{problem.StandbyUnavailable, problem.Details{Node: "d1"}, true},
		{problem.StandbyUnavailable, problem.Details{Node: "d3"}, true},
		{problem.StandbyUnavailable, problem.Details{Node: "d4"}, false},
		{problem.QuorumAtRisk, problem.Details{}, true},
		{problem.VIPDown, problem.Details{}, false},
		{problem.ReturnPath, problem.Details{Server: "web2"}, false},
		{problem.RouterDown, problem.Details{Node: "d1"}, true},
		{problem.Storage, problem.Details{Node: "d3"}, false},
		{problem.Handover, problem.Details{Node: "d2"}, true},
		{problem.Handover, problem.Details{Node: "hung"}, false},
		{problem.ServerDown, problem.Details{Server: "web1"}, false},
		{problem.ServerDown, problem.Details{Server: "web2"}, true},
		{problem.NoRedundancy, problem.Details{Service: "web", Subject: problem.ByDrain}, true},
		{problem.NoRedundancy, problem.Details{Service: "mail", Subject: problem.ByDrain}, false},
		{problem.NoRedundancy, problem.Details{Service: "db"}, false},
	} {
		if got := w.Explains(new(c.kind.New(c.details))); got != c.want {
			t.Errorf("%s %+v: got %t", c.kind.Code, c.details, got)
		}
	}
	w.Cluster.Members[0].Voter = false
	if !w.Explains(new(problem.FailoverAtRisk.Newf("x"))) || w.Explains(new(problem.QuorumAtRisk.Newf("x"))) {
		t.Error("a maintenance must explain that a failover would fail, but no missing vote")
	}
	w.Cluster.Members[1].Ineligible = nil
	if w.Explains(new(problem.FailoverAtRisk.Newf("x"))) {
		t.Error("a running voter explains that a failover would fail")
	}
	w.Cluster.Members[0].Voter, w.Cluster.Members[1].State = true, "failed"
	if w.Explains(new(problem.QuorumAtRisk.Newf("x"))) {
		t.Error("a stopped voter explains the loss of another one")
	}
}

// A host can lose its network or power during its shutdown, after its agent has requested a drain and before it has left.
func TestDrainOfALostAgentEnds(t *testing.T) {
	began, host := time.Now(), netip.MustParseAddrPort("10.0.0.1:7947")
	for _, c := range []struct {
		source string
		state  cluster.State
		after  time.Duration
		want   bool
	}{
		{"agent", cluster.Failed, MaxAbsence - time.Second, true},
		{"agent", cluster.Failed, MaxAbsence, false},
		{"agent", cluster.Alive, time.Hour, true},
		{"specification", cluster.Failed, time.Hour, true},
	} {
		w := Work{Stops: new(Stops), Servers: make(Servers), Now: began.Add(c.after)}
		agent := cluster.Member{Name: "web1", Role: cluster.RealServer, Address: host, State: c.state, Since: began}
		w.Stops.Observe([]Node{{Member: agent}}, w.Now)
		w.Servers.Add(&api.Service{Name: "web", Servers: []api.Server{
			{Name: "web1", State: admin.Drained, Drain: new(api.Drain), Reasons: []api.Reason{{Source: c.source}}},
		}})
		if got := w.Explains(new(problem.NoRedundancy.New(problem.Details{Service: "web", Subject: problem.ByDrain}))); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
		lost := c.state == cluster.Failed && c.after >= MaxAbsence
		if got := w.Stops.HasLostAgent("listed", host.Addr(), w.Now); got != lost {
			t.Errorf("%+v: by its address, got lost %t", c, got)
		}
	}
}

func TestSettleOnlyEndsTheGraceOfNodesThatAreBack(t *testing.T) {
	var stops Stops
	now := time.Now()
	away, back := cluster.Member{Name: "away", State: cluster.Left, Since: now}, cluster.Member{Name: "back", State: cluster.Left, Since: now}
	stops.Observe([]Node{{Member: away}, {Member: back}}, now)
	back.State = cluster.Alive
	stops.Observe([]Node{{Member: away}, {Member: back}}, now)
	stops.Settle()
	if !stops.ExcusesNode("away", now) || stops.ExcusesNode("back", now) {
		t.Errorf("away is excused: %t; back: %t", stops.ExcusesNode("away", now), stops.ExcusesNode("back", now))
	}
}

func TestNodesOnTheHostOfAListedServer(t *testing.T) {
	began, host := time.Now(), netip.MustParseAddrPort("10.0.0.1:7946")
	now := began.Add(MaxAbsence)
	node := func(name string, role cluster.Role, state cluster.State, since time.Time) Node {
		return Node{Member: cluster.Member{Name: name, Role: role, Address: host, State: state, Since: since}}
	}
	running, stopped := node("d1", cluster.Director, cluster.Alive, began), node("d2", cluster.Director, cluster.Left, now)
	for name, c := range map[string]struct {
		nodes         []Node
		address       netip.Addr
		excused, lost bool
	}{
		"one director still runs": {[]Node{running, stopped}, host.Addr(), false, false},
		"the agent is stopped":    {[]Node{running, node("web1", cluster.RealServer, cluster.Left, now)}, host.Addr(), true, false},
		"a director is lost":      {[]Node{node("d1", cluster.Director, cluster.Failed, began)}, host.Addr(), false, false},
		"no address is known": {[]Node{{Member: cluster.Member{Name: "web1", Role: cluster.RealServer, State: cluster.Failed, Since: began}}},
			netip.Addr{}, false, false},
	} {
		var stops Stops
		stops.Observe(c.nodes, now)
		excused, lost := stops.ExcusesServer("listed", c.address, now), stops.HasLostAgent("listed", c.address, now)
		if excused != c.excused || lost != c.lost {
			t.Errorf("%s: excused is %t, and lost is %t", name, excused, lost)
		}
	}
}
