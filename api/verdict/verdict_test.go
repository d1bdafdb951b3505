package verdict

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// healthySite has two directors, a witness, and a service with three real servers. d1 is active and reports.
func healthySite() *Site {
	server := func(name string) api.Server {
		return api.Server{Name: name, Listed: true, State: admin.In, Health: "up"}
	}
	return &Site{
		Cluster: &api.Cluster{Node: "d1", Mode: "lease", Directors: []string{"d1", "d2"},
			Groups: []api.Group{{Name: "default", VIPs: []string{"192.0.2.10"}, Active: "d1", Eligible: true}},
			Members: []api.Member{
				{Name: "d1", Role: "director", State: alive, Voter: true},
				{Name: "d2", Role: "director", State: alive, Voter: true},
				{Name: "w", Role: "witness", State: alive, Voter: true},
			}},
		Local: &directorstatus.Status{Ready: true, Healthy: true,
			VIPs: []directorstatus.VIPStatus{{Address: netip.MustParsePrefix("192.0.2.10/32"), Interface: "eth0", State: directorstatus.VIPHeld,
				Carrier: true}}},
		Services: &api.Services{Services: []api.Service{{Name: "web", State: admin.In,
			Servers: []api.Server{server("a"), server("b"), server("c")}}}},
	}
}

func web(s *Site) *api.Service { return &s.Services.Services[0] }

func eachServer(s *Site, f func(*api.Server)) {
	for i := range web(s).Servers {
		f(&web(s).Servers[i])
	}
}

func drain(d *api.Server) { d.State, d.Drain = admin.Drained, &api.Drain{} }

func withPool(s *Site, states ...gossip.PoolState) {
	for i, p := range states {
		p.Name = "app"
		s.Cluster.Members = append(s.Cluster.Members,
			api.Member{Name: string(rune('x' + i)), Role: "witness", State: alive,
				Distributor: &gossip.Distributing{PoolStates: []gossip.PoolState{p}}})
	}
}

// loseDistributor changes the site to one without services, whose directors are at 10.0.0.5 and 10.0.0.6.
func loseDistributor(s *Site, host, state string) {
	s.Services.Services = nil
	s.Cluster.Members[0].Address, s.Cluster.Members[1].Address = "10.0.0.5:7946", "10.0.0.6:7946"
	s.Cluster.Members = append(s.Cluster.Members,
		api.Member{Name: "l", Address: host + ":7947", State: state, Distributor: &gossip.Distributing{}})
}

func anycast(s *Site, session string) {
	s.Cluster.Groups[0].VIPs, s.Cluster.BGPVIPs = nil, []string{"192.0.2.10"}
	for i := range 2 {
		s.Cluster.Members[i].Routing = &gossip.Routing{VIPs: []netip.Addr{netip.MustParseAddr("192.0.2.10")},
			Routers: []gossip.Router{{State: session}}}
	}
}

// codes returns the state of a verdict, and the codes of the problems that affect it.
func codes(v admin.Verdict) string {
	out := []string{v.State}
	for _, p := range v.Problems {
		if p.Severity != admin.Notice && p.Code != out[len(out)-1] {
			out = append(out, p.Code)
		}
	}
	return strings.Join(out, " ")
}

var siteCases = []struct {
	name   string
	change func(*Site)
	want   string
}{
	{"nothing wrong", func(*Site) {}, "healthy"},
	{"a VIP without services", func(s *Site) { s.Services.Services = nil }, "healthy"},
	{"a warning", func(s *Site) { s.Cluster.Warnings = []string{"something"} }, "healthy"},
	{"one of three drained", func(s *Site) { drain(&web(s).Servers[0]) }, "healthy"},
	{"a single server", func(s *Site) { web(s).Servers = web(s).Servers[:1] }, "healthy"},
	{"a member has left", func(s *Site) {
		web(s).Servers[0] = api.Server{State: api.Out, Reasons: []api.Reason{{Code: api.ReasonLeft}}}
	}, "healthy"},
	{"a removed director", func(s *Site) {
		s.Cluster.Members = append(s.Cluster.Members, api.Member{Name: "d0", Role: "director", State: "left"})
	}, "healthy"},
	{"anycast", func(s *Site) { anycast(s, "established") }, "healthy"},
	{"nothing configured", func(s *Site) { s.Services.Services, s.Local.VIPs, s.Cluster.Groups[0].VIPs = nil, nil, nil }, "degraded empty"},
	{"starting", func(s *Site) { s.Local.Ready = false }, "unknown"},
	{"not caught up", func(s *Site) { s.Cluster.SpecUnknown = "not yet" }, "unknown"},

	{"no active director", func(s *Site) { s.Cluster.Groups[0].Active, s.Local.VIPs[0].State = "", directorstatus.VIPStandby },
		"critical vip_not_served"},
	{"the holder has failed", func(s *Site) { s.Cluster.Groups[0].Active, s.Cluster.Members[1].State = "d2", "failed" },
		"critical vip_not_served standby_unavailable quorum_at_risk"},
	{"the holder lacks the address", func(s *Site) {
		s.Cluster.Groups[0].Active, s.Cluster.Members[1].Unserved = "d2", []string{"192.0.2.10"}
	}, "critical vip_not_served"},
	{"elected, but the address is not added yet", func(s *Site) {
		s.Cluster.Groups[0].Moving, s.Local.VIPs[0].State = true, directorstatus.VIPStandby
	}, "degraded handover"},
	{"elected, but the kernel rejects the address", func(s *Site) {
		s.Cluster.Groups[0].Moving, s.Local.VIPs[0].State = true, directorstatus.VIPFailed
	}, "critical vip_not_served"},
	{"between two directors", func(s *Site) { vacate(s, time.Second) }, "degraded handover no_active"},
	{"no successor in time", func(s *Site) { vacate(s, api.MoveTime) }, "critical vip_not_served"},
	{"the active director has failed", func(s *Site) { vacate(s, 0); s.Cluster.Members[1].State = "failed" },
		"critical vip_not_served standby_unavailable quorum_at_risk"},
	{"withheld", func(s *Site) { s.Cluster.Withheld = map[string]string{"192.0.2.10": "d2 may hold it"} }, "critical vip_not_served"},
	{"served while the cluster forms", func(s *Site) { s.Cluster.Groups[0].Active = "" }, "degraded no_active"},
	{"no carrier", func(s *Site) { s.Local.VIPs[0].Carrier = false }, "critical vip_not_served"},
	{"two holders", func(s *Site) { s.Cluster.Groups[0].Rivals = []api.Rival{{Name: "d2", Seconds: 60}} }, "critical two_active"},
	{"two holders briefly", func(s *Site) { s.Cluster.Groups[0].Rivals = []api.Rival{{Name: "d2"}} }, "degraded handover"},
	{"another host claims the VIP", func(s *Site) { s.Cluster.Claims = []api.Claim{{Seconds: 1}} }, "degraded vip_claimed"},
	{"the standby was stopped", func(s *Site) { s.Cluster.Members[1].State = "left" }, "degraded standby_unavailable quorum_at_risk"},
	{"the standby is not eligible", func(s *Site) {
		s.Cluster.Members[1].Ineligible = map[string]gossip.Ineligibility{"default": {Code: gossip.InMaintenance, Text: "maintenance"}}
	},
		"degraded standby_unavailable"},
	{"the witness has failed", func(s *Site) { s.Cluster.Members[2].State = "failed" }, "degraded quorum_at_risk"},
	{"a voter with another lease", func(s *Site) { s.Cluster.Groups[0].Votes = []api.Vote{{Voter: "w", Code: "other_settings"}} },
		"degraded quorum_at_risk"},
	{"a second group still needs a former voter that is down", func(s *Site) {
		s.Cluster.Groups[0].Voters = []string{"d1", "d2", "w"}
		s.Cluster.Groups = append(s.Cluster.Groups, api.Group{Name: "b", Active: "d1", Eligible: true, Voters: []string{"d1", "d2", "old"}})
	}, "degraded quorum_at_risk"},
	{"only two voters", func(s *Site) { s.Cluster.Members = s.Cluster.Members[:2] }, "degraded quorum_at_risk"},
	{"a preference fails on the holder", func(s *Site) { s.Cluster.Trackers = []admin.Tracker{{Director: "d1", State: "failing"}} },
		"degraded tracker_fails"},
	{"a preference fails on the standby", func(s *Site) { s.Cluster.Trackers = []admin.Tracker{{Director: "d2", State: "failing"}} },
		"degraded tracker_fails"},
	{"and another standby passes", func(s *Site) {
		s.Cluster.Trackers, s.Cluster.Members[2].Role = []admin.Tracker{{Director: "d2", State: "failing"}}, "director"
	}, "healthy"},
	{"no unchecked server replies", func(s *Site) {
		s.Cluster.Members[0].Active, s.Cluster.Members[0].Reach = []string{"default"}, &gossip.Reach{Asked: 3}
	}, "degraded servers_unreachable"},
	{"no router", func(s *Site) { anycast(s, "active") }, "critical vip_not_served router_down"},

	{"one server down", func(s *Site) { web(s).Servers[0].State = api.Out }, "degraded server_down"},
	{"panic mode", func(s *Site) { eachServer(s, func(d *api.Server) { d.Health = "down" }) }, "critical service_down server_down"},
	{"the sorry server", func(s *Site) { web(s).Reasons = []api.Reason{{Source: "check", Code: api.ReasonSorry}} }, "critical service_down"},
	{"the address is no VIP", func(s *Site) { web(s).Reasons = []api.Reason{{Code: api.ReasonNoVIP}} }, "critical service_down"},
	{"another program has the address", func(s *Site) { web(s).Reasons = []api.Reason{{Code: api.ReasonOtherVIP}} }, "healthy"},
	{"a server's replies are lost", func(s *Site) { web(s).Servers[0].Reasons = []api.Reason{{Code: api.ReasonUnreachable}} },
		"critical server_unreachable"},
	{"a dead member without checks", func(s *Site) { web(s).Servers[0].Reasons = []api.Reason{{Code: api.ReasonUnmonitored}} },
		"critical server_unreachable"},
	{"two of three drained", func(s *Site) { drain(&web(s).Servers[0]); drain(&web(s).Servers[1]) }, "degraded no_redundancy"},
	{"below min_servers", func(s *Site) { drain(&web(s).Servers[0]); web(s).MinServers = 3 }, "degraded no_redundancy"},
	{"a check on trial", func(s *Site) {
		web(s).Reasons = []api.Reason{{Source: "check", Code: api.ReasonUnproven}}
		eachServer(s, func(d *api.Server) { d.Health, d.Reasons = "down", web(s).Reasons })
	}, "degraded check_unproven"},

	{"a pool", func(s *Site) { withPool(s, gossip.PoolState{Servers: 2, Serving: 2}) }, "healthy"},
	{"a pool with a failure", func(s *Site) { withPool(s, gossip.PoolState{Servers: 3, Serving: 2, Down: 1}) }, "degraded pool_impaired"},
	{"a pool is out on one distributor", func(s *Site) {
		withPool(s, gossip.PoolState{Servers: 2, Serving: 2}, gossip.PoolState{Servers: 2, Down: 2})
	}, "critical pool_down"},
	{"a distributor has failed", func(s *Site) { loseDistributor(s, "10.0.0.9", "failed") }, "degraded distributor_down"},
	{"a distributor was removed", func(s *Site) { loseDistributor(s, "10.0.0.9", "left") }, "healthy"},
	{"no distributor on the standby", func(s *Site) { loseDistributor(s, "10.0.0.6", "left") }, "degraded distributor_down"},
	{"no distributor at the VIP", func(s *Site) { loseDistributor(s, "10.0.0.5", "failed") }, "critical no_distributor"},
	{"no distributor", func(s *Site) { s.Cluster.Distributed = true }, "critical no_distributor"},
}

func TestOf(t *testing.T) {
	for _, tc := range siteCases {
		s := healthySite()
		tc.change(s)
		v := Of(s)
		if got := codes(v); got != tc.want {
			t.Errorf("%s: got %q, want %q: %+v", tc.name, got, tc.want, v.Problems)
		}
		if strings.Contains(Text(&v), admin.Healthy) != (v.Code() == 0) {
			t.Errorf("%s: %q has exit status %d", tc.name, Text(&v), v.Code())
		}
	}
}

func TestReadiness(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*Site)
		ready  bool
	}{
		"active":            {func(*Site) {}, true},
		"standby":           {func(s *Site) { s.Cluster.Groups[0].Active = "d2" }, true},
		"not eligible":      {func(s *Site) { s.Cluster.Groups[0].Active, s.Cluster.Groups[0].Eligible = "d2", false }, false},
		"fit for one group": {func(s *Site) { s.Cluster.Groups = append(s.Cluster.Groups, api.Group{Active: "d2"}) }, true},
		"without quorum":    {func(s *Site) { s.Cluster.Groups[0].Active = "" }, false},
		"no interface":      {func(s *Site) { s.Local.VIPs[0].State = directorstatus.VIPNoInterface }, false},
	} {
		s := healthySite()
		tc.change(s)
		if err := Readiness(s); (err == nil) != tc.ready {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOfDistributor(t *testing.T) {
	for states, want := range map[string]string{
		"up up":       "healthy",
		"up up off":   "healthy",
		"up off":      "degraded no_redundancy",
		"up failed":   "degraded pool_impaired",
		"down failed": "critical pool_down pool_impaired",
		"off":         "critical pool_down",
	} {
		var pool admin.BalanceStatus
		for state := range strings.FieldsSeq(states) {
			pool.Servers = append(pool.Servers, admin.BalanceServerStatus{State: state})
		}
		if got := codes(OfDistributor(&api.Distributor{Pools: []admin.BalanceStatus{pool}})); got != want {
			t.Errorf("%s: got %q, want %q", states, got, want)
		}
	}
}

// While the lists of two groups differ, the verdict names the voters that must keep running.
func TestGroupsWithDifferentVoters(t *testing.T) {
	s := healthySite()
	s.Cluster.Members = append(s.Cluster.Members, api.Member{Name: "old", Role: "witness", State: alive})
	s.Cluster.Groups[0].Voters = []string{"d1", "d2", "w"}
	s.Cluster.Groups = append(s.Cluster.Groups, api.Group{Name: "b", Active: "d1", Eligible: true, Voters: []string{"d1", "d2", "old"}})
	if got := Of(s).Problems; len(got) != 2 || got[1].Text != "group b needs a majority of d1, d2, old" {
		t.Errorf("%+v", got)
	}
}

// vacate leaves the group without an active director since some time ago.
func vacate(s *Site, age time.Duration) {
	s.Now = time.Unix(1e9, 0)
	s.Cluster.Groups[0].Active, s.Cluster.Groups[0].VacantSince, s.Local.VIPs[0].State = "", s.Now.Add(-age), directorstatus.VIPStandby
}

func TestServerInManyPoolsIsOneProblem(t *testing.T) {
	servers := []admin.BalanceServerStatus{{Name: "a", State: "up"}, {Name: "b", State: "down", Reason: "refused"}}
	v := OfDistributor(&api.Distributor{Pools: []admin.BalanceStatus{{Name: "x", Servers: servers}, {Name: "y", Servers: servers}}})
	if len(v.Problems) != 1 || v.Summary != "1 real server out" ||
		Sentence(&v.Problems[0]) != "real server b of x is down (also in 1 other pool): refused" {
		t.Errorf("got %+v", v)
	}
}

func TestDirectorsLearnWhatOnlyADistributorSees(t *testing.T) {
	s := healthySite()
	for _, p := range ReportOfDistributor("edge", &api.Distributor{DirectReturn: []api.DirectReturn{{RepliesLost: true}},
		Failing: []problem.Problem{{Code: "clients_failing", Severity: admin.Critical}}, Warnings: []string{"crl.pem is rejected"}}) {
		s.Cluster.Reported = append(s.Cluster.Reported, gossip.Reported{Node: "edge", Problem: p})
	}
	if got := codes(Of(s)); got != "critical clients_failing replies_lost warning" {
		t.Errorf("got %q", got)
	}
}

func TestFailedRequestsOfUnusedPool(t *testing.T) {
	for unused, want := range map[string]problem.Severity{"blue": problem.Notice, "green": problem.Critical} {
		d := &api.Distributor{UnusedPools: []string{unused},
			Failing: []problem.Problem{problem.ClientsFailing.New(problem.Details{Pool: "blue", Server: "a"})}}
		if got := ReportOfDistributor("edge", d); len(got) != 1 || got[0].Severity != want {
			t.Errorf("%s is unused: got %+v, want %s", unused, got, want)
		}
	}
}
