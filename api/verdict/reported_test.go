package verdict

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

func reportFrom(s *Site, node, topic string, problems ...problem.Problem) {
	for _, p := range problems {
		s.Cluster.Reported = append(s.Cluster.Reported, gossip.Reported{Node: node, Topic: topic, Problem: p})
	}
}

func TestReportedProblems(t *testing.T) {
	for _, c := range []struct {
		name, node string
		severity   problem.Severity
		vip        string
		want       string
		served     bool
	}{
		{"critical", "w", problem.Critical, "", "critical x", true},
		{"notice", "w", problem.Notice, "", "healthy", true},
		{"a severity of a later version", "w", "serious", "", "degraded x", true},
		{"on the active director", "d1", problem.CriticalIfActive, "192.0.2.10", "critical x", false},
		{"on the standby", "d2", problem.CriticalIfActive, "192.0.2.10", "degraded x", true},
		{"for the VIP of another director", "d1", problem.CriticalIfActive, "192.0.2.11", "degraded x", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := healthySite()
			reportFrom(s, c.node, "test", problem.Problem{Code: "x", Severity: c.severity, VIP: c.vip, Total: true})
			v := Of(s)
			if got := codes(v); got != c.want || strings.HasPrefix(v.Counts, "1 of 1 VIP") != c.served {
				t.Errorf("got %q with %q, want %q and served=%t", got, v.Counts, c.want, c.served)
			}
			if err := Readiness(s); err != nil {
				t.Errorf("not ready: %v", err)
			}
		})
	}
}

func TestProblemsOfAnotherDirector(t *testing.T) {
	unmarked := []directorstatus.Problem{{Code: directorstatus.PortsUnmarked, Service: "web", Outage: true}}
	for _, c := range []struct {
		name, active string
		local        directorstatus.Status
		hooks        []admin.Hook
		want         string
	}{
		{"none", "d2", directorstatus.Status{}, nil, "healthy"},
		{"a rejected file", "d1", directorstatus.Status{File: directorstatus.FileStatus{Rejected: "line 3"}}, nil,
			"degraded configuration_rejected"},
		{"a failed hook", "d2", directorstatus.Status{}, []admin.Hook{{Error: "exit status 1"}}, "degraded hook_failed"},
		{"a filter of the active director", "d2", directorstatus.Status{Problems: unmarked}, nil, "critical clients_dropped"},
		{"a filter of the standby", "d1", directorstatus.Status{Problems: unmarked}, nil, "degraded clients_dropped"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := healthySite()
			s.Cluster.Groups[0].Active = c.active
			reportFrom(s, "d2", DirectorTopic, OfDirector("d2", &c.local, c.hooks)...)
			if got := codes(Of(s)); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestCommonProblemIsListedOnce(t *testing.T) {
	s := healthySite()
	s.Local.Problems = []directorstatus.Problem{{Code: directorstatus.MixedFamilies, Service: "web", Text: "mixed"}}
	for _, node := range []string{"d1", "d2"} {
		reportFrom(s, node, DirectorTopic, OfDirector(node, s.Local, nil)...)
	}
	if got := Of(s).Problems; len(got) != 1 {
		t.Errorf("got %+v, want one problem", got)
	}
}

func TestDetectedProblemCountsAfterItsGrace(t *testing.T) {
	for age, want := range map[time.Duration]string{9 * time.Second: "healthy", 10 * time.Second: "degraded directors_differ"} {
		s := healthySite()
		s.Cluster.Problems = []problem.Problem{problem.DirectorsDiffer.New(problem.Details{Node: "d2", Since: s.Now.Add(-age)})}
		if got := codes(Of(s)); got != want {
			t.Errorf("after %s: got %q, want %q", age, got, want)
		}
	}
}

func TestUnusedPoolIsANotice(t *testing.T) {
	dead := []admin.BalanceServerStatus{{Name: "a", State: "down"}}
	d := api.Distributor{Pools: []admin.BalanceStatus{{Name: "blue", Servers: dead}}, UnusedPools: []string{"blue"}}
	if v := OfDistributor(&d); v.State != admin.Healthy || len(v.Problems) == 0 {
		t.Errorf("got %+v, want only notices", v)
	}
	d.Pools = append(d.Pools, admin.BalanceStatus{Name: "green", Servers: append(dead, admin.BalanceServerStatus{Name: "b", State: "up"})})
	if got := codes(OfDistributor(&d)); got != "degraded pool_impaired" {
		t.Errorf("with the same server in a used pool: got %q", got)
	}
}

func TestOnlyAPoolWithFailuresIsAdvisedToPassChecks(t *testing.T) {
	for name, c := range map[string]struct {
		state gossip.PoolState
		down  map[string]string
		want  string
	}{
		"one server is drained":    {gossip.PoolState{Servers: 2, Serving: 1}, nil, "restore its real servers"},
		"all are drained":          {gossip.PoolState{Servers: 2}, nil, "restore its real servers"},
		"an unnamed one fails":     {gossip.PoolState{Servers: 2, Serving: 1, Down: 1}, nil, "pass their checks"},
		"one fails somewhere else": {gossip.PoolState{Servers: 2}, map[string]string{"a": "timeout"}, "pass their checks"},
	} {
		var r report
		checkPool(&r, "blue", map[string]gossip.PoolState{"edge": c.state}, c.down)
		if got := r.problems[0].Fix; !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
