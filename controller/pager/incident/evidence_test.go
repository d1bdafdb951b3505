package incident

import (
	"fmt"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/internal/problem"
)

func TestSymptomEndsWithEvidence(t *testing.T) {
	returnPath := problem.ReturnPath.New(problem.Details{VIP: webVIP, Total: true})
	for _, c := range []struct {
		p   problem.Problem
		key string
	}{
		{unreachable(webVIP), "outage/vip/10.0.0.100"},
		{returnPath, "outage/vip/10.0.0.100"},
		{clientsFail("web", true), "outage/service/web"},
	} {
		s := newSite(t)
		s.idle = true
		s.run(60, c.p)
		s.restart(s.d1)
		s.restart(s.d2)
		s.run(600)
		s.active = "d2"
		s.run(600)
		s.expect("d1 open " + c.key)
		if got := awaitedBy(s.d1.ledger.open()[0]); got != "clients are served" {
			t.Errorf("it awaits %q", got)
		}
		s.idle = false
		s.run(2)
		s.idle = true
		s.run(16)
		s.expect("d1 resolved " + c.key)
	}
}

func TestSymptomWithoutEvidence(t *testing.T) {
	const key = "outage/vip/10.0.0.100"
	begin := func() *site {
		s := newSite(t)
		s.idle = true
		s.run(60, unreachable(webVIP))
		s.run(600)
		s.expect("d1 open " + key)
		return s
	}
	s := begin()
	s.now = s.now.Add(maxWithoutEvidence)
	s.run(20)
	s.expectText("no repair was observed within 24h", "d1 resolved "+key)

	s = begin()
	s.vips = nil
	s.run(20)
	s.expectText("10.0.0.100 has left the specification", "d1 resolved "+key)

	s = begin()
	s.run(20, vipDown(webVIP))
	s.expect("d1 open " + key + "/2")
}

func TestOutageOfAServiceOutlastsTheLossOfItsVIP(t *testing.T) {
	s := newSite(t)
	s.run(60, allDown...)
	s.active = ""
	s.run(120, vipDown(webVIP))
	s.active = "d1"
	s.run(60, allDown...)
	s.expect(webFails, "d1 open outage/vip/10.0.0.100", "d1 resolved outage/vip/10.0.0.100")
}

func TestIncidentOfAServerThatStops(t *testing.T) {
	for outcome, end := range map[string]func(s *site){
		"mx1 serves again": func(s *site) { s.left, s.forgotten = nil, nil },
		"mx1 was replaced: mail has 2 working real servers again": func(s *site) { s.services["mail"] = []string{"mx1", "mx2", "mx3"} },
		"mail has left the specification":                         func(s *site) { delete(s.services, "mail") },
		"no repair was observed within 3h0m0s (forget_after)":     func(s *site) { s.now = s.now.Add(forgetAfter) },
		"mx1 was deleted": func(s *site) { s.d2.ledger.deleteServer("mx1", false, s.now) },
	} {
		s := newSite(t)
		s.run(60, down("mx1"))
		s.drained = []string{"mx1"}
		s.run(60)
		s.drained, s.left = nil, []string{"mx1"}
		s.run(300)
		s.forgotten = s.left
		s.restart(s.d1)
		s.restart(s.d2)
		if found := s.d2.ledger.deleteServer("mx1", true, s.now); len(found) != 1 {
			t.Errorf("a dry run has found %v", found)
		}
		s.run(600)
		s.expect("d1 open host/mx1")
		end(s)
		s.run(20)
		s.expectText("("+outcome+"): mx1 is down", "d1 resolved host/mx1")
	}
}

func TestRepairOfOneServerReplacesNoOther(t *testing.T) {
	s := newSite(t)
	s.run(60, down("web1"))
	s.left = []string{"web1"}
	s.run(60, down("web2"))
	s.left = []string{"web1", "web2"}
	s.run(60)
	s.left = []string{"web2"}
	s.run(600)
	s.expect("d1 open host/d1", "d1 open host/d2", "d1 resolved host/d1")
}

// The pool keeps a member that has vanished, and so the verdict keeps its problem.
func TestVanishedServerThatIsReplaced(t *testing.T) {
	s := newSite(t)
	s.failed = []string{"mx1"}
	s.run(60, down("mx1"))
	s.services["mail"] = append(s.services["mail"], "mx3")
	s.run(60, down("mx1"))
	s.active = "d2"
	s.run(600, down("mx1"))
	s.expectText("mx1 was replaced", "d1 open host/mx1", "d1 resolved host/mx1")
	s.failed = nil
	s.run(60, down("mx1"))
	s.expect("d2 open host/mx1")
}

// Instances that are replaced get new names, so their list would grow forever.
func TestReplacedServerIsForgotten(t *testing.T) {
	s := newSite(t)
	s.failed = []string{"mx1"}
	s.run(60, down("mx1"))
	s.services["mail"] = append(s.services["mail"], "mx3")
	s.run(60, down("mx1"))
	s.forgotten = s.failed
	s.run(60, down("mx1")) // after a restart, only the pool remembers it
	s.expect("d1 open host/mx1", "d1 resolved host/mx1")
	s.run(4)
	if names := s.d2.tracker.replacedServers(); len(names) > 0 {
		t.Errorf("it remembers %v", names)
	}
}

func TestFailuresDoNotEndALackOfRedundancy(t *testing.T) {
	s := newSite(t)
	s.run(60, shortage)
	s.drained = []string{"web1", "web2", "web3"}
	s.run(600, outage)
	s.drained = nil
	s.run(60, shortage)
	s.expect("d1 open service/web", webFails, "d1 resolved outage/service/web")
	s.run(60, down("web3"))
	s.expect("d1 open host/web3")
	s.run(20)
	s.expect("d1 resolved host/web3", "d1 resolved service/web")
}

func TestOverdueMaintenanceDoesNotEndWithItsDirector(t *testing.T) {
	s := newSite(t)
	s.planned = true
	standby := problem.StandbyUnavailable.New(problem.Details{Node: "d2", Text: "d2 is in maintenance"})
	s.inMaintenance = true
	s.run(3660, standby)
	s.inMaintenance, s.failed = false, []string{"d2"} // a stopped director announces no maintenance
	s.run(120, standby)
	s.inMaintenance, s.failed = true, nil
	s.run(3660, standby)
	s.expect("d1 open host/d2")
	s.run(20)
	s.expect("d1 resolved host/d2")
}

func TestProblemDoesNotEndWithTheNodeThatReportsIt(t *testing.T) {
	s := newSite(t)
	s.run(60, problem.Storage.New(problem.Details{Node: "mx1"}))
	s.left = []string{"mx1"}
	s.run(600)
	s.expect("d1 open storage")
	s.left = nil
	s.run(20)
	s.expect("d1 resolved storage")
}

func TestOutageByACertificateDoesNotEndWithItsDistributor(t *testing.T) {
	s := newSite(t)
	s.run(60, problem.CertificateExpired.New(problem.Details{Node: "mx1", Subject: "a.pem"}))
	s.left = []string{"mx1"}
	s.run(600)
	s.expect("d1 open partial-outage/certificate/a.pem")
}

func TestServerThatFailedItsClientsNeedsAClient(t *testing.T) {
	fails := func(server string) problem.Problem {
		return problem.ServerFails.New(problem.Details{VIP: webVIP, Service: "web", Server: server})
	}
	s := newSite(t)
	s.idle = true
	s.run(60, fails("web1"))
	s.run(60, fails("web1"), fails("web3"))
	s.run(600)
	s.expect("d1 open partial-outage/service/web", "d1 open host/web3")
}

func TestEvidenceOfDistributors(t *testing.T) {
	server := watch{Pool: "shop", Server: "app1", PoolSize: 2}
	listed := watch{Pool: "shop", Server: "app2"}
	failing := watch{Pool: "shop", Symptoms: []string{problem.ClientsFailing.Code}}
	pool := func(serving, down int) []gossip.PoolState {
		return []gossip.PoolState{{Name: "shop", Servers: serving + down, Serving: serving, Down: down}}
	}
	errors := []gossip.PoolState{{Name: "shop", Servers: 2, Serving: 2, Failing: true}}
	rates, drained := map[string]float64{"shop": 1}, map[string]string{"shop/app1": "off"}
	blog, manyRates := gossip.PoolState{Name: "blog", Failing: true}, make(map[string]float64)
	for i := range gossip.MaxRates {
		manyRates[fmt.Sprint(i)] = 1
	}
	for name, c := range map[string]struct {
		w                  watch
		distributor, agent string // states
		record             gossip.Distributing
		want               bool
	}{
		"pool serves":         {watch{Pool: "shop"}, "alive", "alive", gossip.Distributing{PoolStates: pool(1, 1)}, true},
		"distributor is down": {watch{Pool: "shop"}, "left", "alive", gossip.Distributing{PoolStates: pool(1, 1)}, false},
		"no requests":         {failing, "alive", "alive", gossip.Distributing{PoolStates: pool(2, 0)}, false},
		"requests":            {failing, "alive", "alive", gossip.Distributing{PoolStates: pool(2, 0), Requests: rates}, true},
		"requests fail":       {failing, "alive", "alive", gossip.Distributing{PoolStates: errors, Requests: rates}, false},
		"rate is omitted":     {failing, "alive", "alive", gossip.Distributing{PoolStates: pool(2, 0), Requests: manyRates}, true},
		"another pool fails":  {failing, "alive", "alive", gossip.Distributing{PoolStates: append(pool(2, 0), blog), Requests: rates}, true},
		"member serves":       {server, "alive", "alive", gossip.Distributing{PoolStates: pool(2, 0)}, true},
		"member is drained":   {server, "alive", "alive", gossip.Distributing{PoolStates: pool(1, 0), Out: drained}, false},
		"member has left":     {server, "alive", "left", gossip.Distributing{PoolStates: pool(1, 0)}, false},
		"member is replaced":  {server, "alive", "left", gossip.Distributing{PoolStates: pool(2, 0)}, true},
		"replacement is down": {server, "alive", "left", gossip.Distributing{PoolStates: pool(1, 1)}, false},
		"server serves":       {listed, "alive", "left", gossip.Distributing{PoolStates: pool(2, 0)}, true},
		"server is unchecked": {listed, "failed", "left", gossip.Distributing{PoolStates: pool(2, 0)}, false},
	} {
		v := inventoryOf(&Site{Time: time.Now(), Spec: new(spec.Spec), Cluster: &api.Cluster{Members: []api.Member{
			{Name: "proxy1", State: c.distributor, Distributor: &c.record},
			{Name: "app1", State: c.agent, Agent: &gossip.Agent{Pool: "shop"}},
		}}})
		e := &entry{finding: finding{loss: loss{object: "pool/shop"}}}
		if got := v.outcomeOf(&c.w, e); got.ended != c.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestWhatDisprovesASymptom(t *testing.T) {
	vip := netip.MustParseAddr(webVIP)
	local := clientwatch.Recovery{Served: []clientwatch.Served{{VIP: vip, Service: "web"}}}
	otherService := clientwatch.Recovery{Served: []clientwatch.Served{{VIP: vip, Service: "mail", Remote: true}}}
	reachable := clientwatch.Recovery{Reachable: map[netip.Addr]bool{vip: true}}
	replying := clientwatch.Recovery{Replying: map[netip.Addr]bool{vip: true}}
	for i, c := range []struct {
		kind    *problem.Kind
		clients clientwatch.Recovery
		want    bool
	}{
		{problem.ClientsFailing, local, true},
		{problem.ClientsFailing, otherService, false},
		{problem.ClientsFailing, reachable, false},
		{problem.ClientsMissing, local, true},
		{problem.VIPUnreachable, local, false},
		{problem.VIPUnreachable, reachable, true},
		{problem.ReturnPath, local, false},
		{problem.ReturnPath, reachable, false},
		{problem.ReturnPath, replying, true},
	} {
		v := &inventory{Site: &Site{Clients: func() clientwatch.Recovery { return c.clients }}}
		if got := v.disproves(c.kind.Code, &watch{VIP: webVIP, Service: "web"}); got != c.want {
			t.Errorf("row %d: got %t", i, got)
		}
	}
}

func TestRequestsOfALostDistributorDisproveNothing(t *testing.T) {
	record := &gossip.Distributing{Requests: map[string]float64{"shop": 1}}
	v := inventoryOf(&Site{Cluster: &api.Cluster{Members: []api.Member{{State: "failed", Distributor: record}}}})
	if v.disproves(problem.ClientsFailing.Code, &watch{Pool: "shop"}) {
		t.Error("its last record counts")
	}
}

func TestEvidenceThatAProblemNeeds(t *testing.T) {
	of := func(k *problem.Kind, d problem.Details) problem.Problem { return k.New(d) }
	onServer := func(k *problem.Kind, vip string, severity problem.Severity) problem.Problem {
		return of(k, problem.Details{VIP: vip, Service: "web", Server: "web1", Severity: severity})
	}
	type needs struct {
		symptoms []string
		reporter string
		poolSize int
	}
	for name, c := range map[string]struct {
		p    problem.Problem
		want needs
	}{
		"a server fails its clients": {onServer(problem.ServerUnreachable, webVIP, problem.Critical),
			needs{symptoms: []string{"server_unreachable"}}},
		"its agent is unreachable": {onServer(problem.ServerUnreachable, "", problem.Critical), needs{}},
		"it is ejected":            {onServer(problem.ServerUnreachable, webVIP, problem.Degraded), needs{}},
		"a member is down":         {down("web1"), needs{poolSize: 3}},
		"a member has not rebooted": {of(problem.PoolImpaired, problem.Details{Service: "db", Server: "db2", Subject: problem.ByReboot}),
			needs{poolSize: 2}},
		"a node reports its disk":      {of(problem.Storage, problem.Details{Node: "d2"}), needs{reporter: "d2"}},
		"the node is gone":             {of(problem.Storage, problem.Details{Node: "d9"}), needs{}},
		"a standby is unavailable":     {noDirector, needs{}},
		"a failover would fail":        {of(problem.FailoverAtRisk, problem.Details{Node: "d2"}), needs{}},
		"no server replies":            {of(problem.ServersUnreachable, problem.Details{Node: "d2"}), needs{}},
		"a failover ends the outage":   {of(problem.TableUnreachable, problem.Details{Node: "d1"}), needs{}},
		"directors see the VIP's loss": {vipDown(webVIP), needs{}},
	} {
		s := newSite(t)
		w := s.inventory(c.p).watchOf(&s.entryOf(c.p, 0).finding, nil)
		if got := (needs{w.Symptoms, w.Reporter, w.PoolSize}); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestOutcomeOfAnAbsentProblem(t *testing.T) {
	s := newSite(t)
	longAgo := s.now.Add(-forgetAfter)
	for name, c := range map[string]struct {
		w    watch
		want outcome
	}{
		"its reporter is unknown":   {watch{Reporter: "d9"}, outcome{}},
		"its reporter is forgotten": {watch{Reporter: "d9", Unobserved: longAgo}, ended("no repair was observed within 3h0m0s (forget_after)")},
		"a late repair":             {watch{Service: "web", Server: "web1", Unobserved: longAgo}, ended("web1 serves again")},
		"a listed server":           {watch{Service: "web", Server: "web9"}, ended("web9 has left the specification")},
		"a member of another pool":  {watch{Service: "web", Server: "mx1", PoolSize: 4}, ended("mx1 has left the specification")},
	} {
		if got := s.inventory().outcomeOf(&c.w, new(entry)); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestAwaitedEvidence(t *testing.T) {
	since := time.Now()
	for _, c := range []struct {
		problems []watch
		want     string
	}{
		{nil, ""},
		{[]watch{{Unobserved: since}, {}}, ""},
		{[]watch{{Unobserved: since, Code: problem.NoRedundancy.Code, Pool: "shop"}}, "shop has redundancy again"},
		{[]watch{{Unobserved: since, Server: "a"}}, "a serves again, is replaced, or is deleted with drover server delete a"},
		{[]watch{{Unobserved: since, Reporter: "a"}}, "a runs again, or is deleted with drover server delete a"},
	} {
		if got := awaitedBy(&incident{Problems: c.problems}); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.problems, got, c.want)
		}
	}
}

func TestReviewOfAFailedServer(t *testing.T) {
	longAgo := newSite(t).now.Add(-forgetAfter)
	member := watch{Service: "mail", Server: "mx1", PoolSize: 2}
	type result struct{ over, unobserved, named bool }
	for name, c := range map[string]struct {
		w      watch
		change func(s *site, e *entry)
		want   result
	}{
		"its agent runs":    {member, func(*site, *entry) {}, result{named: true}},
		"its agent is gone": {member, func(s *site, _ *entry) { s.failed = []string{"mx1"} }, result{unobserved: true, named: true}},
		"it is listed":      {watch{Service: "mail", Server: "mx1"}, func(s *site, _ *entry) { s.failed = []string{"mx1"} }, result{named: true}},
		"it is replaced while no director is active": {member, func(s *site, _ *entry) {
			s.failed, s.services["mail"], s.d1.tracker.vacant = []string{"mx1"}, []string{"mx1", "mx2", "mx3"}, true
		}, result{unobserved: true, named: true}},
		"it has just been forgotten": {watch{Service: "mail", Server: "mx1", Unobserved: longAgo},
			func(_ *site, e *entry) { e.present = false }, result{unobserved: true, named: true}},
		"release 0.9 has stored it":  {watch{}, func(*site, *entry) {}, result{named: true}},
		"the same, but it is absent": {watch{}, func(_ *site, e *entry) { e.present = false }, result{}},
	} {
		s := newSite(t)
		e := s.entryOf(down("mx1"), 60)
		c.w.ID, e.doubted, s.d1.tracker.entries[e.id] = e.id, s.now, e
		c.change(s, e)
		_, over := s.d1.tracker.review(s.inventory(down("mx1")), &c.w)
		if got := (result{over, !c.w.Unobserved.IsZero(), c.w.Server != ""}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestOutageRemembersAnEarlierSymptom(t *testing.T) {
	s := newSite(t)
	s.idle = true
	s.run(10, clientsFail("web", true))
	s.run(10, outage)
	s.run(60)
	s.expect(webFails)
}

func TestStandbyLearnsThatEvidenceHasCeased(t *testing.T) {
	s := newSite(t)
	s.services["mail"] = []string{"mx1", "mx2", "mx3", "mx4"}
	s.run(10, down("mx1"), down("mx2"), down("mx3"))
	s.drained = []string{"mx1"}
	s.run(4, down("mx2"), down("mx3"))
	if w := s.d2.ledger.open()[0].Problems[0]; w.Server != "mx1" || w.Unobserved.IsZero() {
		t.Errorf("got %+v", w)
	}
}

func TestWhoForgetsAReplacedServer(t *testing.T) {
	for name, c := range map[string]struct {
		server, active string
		role           role
		want           bool
	}{
		"the sender":                 {"mx9", "d1", sending, true},
		"a standby":                  {"mx9", "d2", following, false},
		"a director that is cut off": {"mx9", "", sending, false},
		"it is still a member":       {"mx1", "d1", sending, false},
	} {
		s := newSite(t)
		s.active, s.failed = c.active, []string{"mx1"}
		s.d1.ledger.incidents["k"] = &incident{Key: "k", Ended: s.now, Replaced: []string{c.server}}
		s.d1.tracker.step(s.inventory().Site, c.role)
		if forgotten := !s.d1.tracker.replacedServers()[c.server]; forgotten != c.want {
			t.Errorf("%s: got %t", name, forgotten)
		}
	}
}

func TestReplacedServerOnlyLosesItsOwnIncident(t *testing.T) {
	s := newSite(t)
	s.failed = []string{"mx1"}
	s.d1.ledger.incidents["host/mx2"] = &incident{Key: "host/mx2", Ended: s.now, Replaced: []string{"mx1"}}
	s.run(40, down("mx1"), down("mx2"))
	s.run(10, down("mx1"), down("mx2"), problem.ServerFails.New(problem.Details{Service: "mail", Server: "mx1"}))
	s.expect("d1 open host/mx2", "d1 open partial-outage/service/mail")
}

func TestOnlyTheLossOfAPortIsWatchedAtThatPort(t *testing.T) {
	for whole, want := range map[bool]uint16{true: 80, false: 0} {
		e := outageEntry(problem.ClientsFailing, problem.Problem{VIP: sampleVIP, Port: 80, WholePort: whole}, 0)
		if w := new(inventory).watchOf(&e.finding, nil); w.Port != want {
			t.Errorf("%s: watched at port %d", e.key, w.Port)
		}
	}
}

func TestOnlyAClientOfItsPortEndsTheLossOfAPort(t *testing.T) {
	clients := clientwatch.Recovery{Served: []clientwatch.Served{{VIP: netip.MustParseAddr(sampleVIP), Port: 80}}}
	v := &inventory{Site: &Site{Clients: func() clientwatch.Recovery { return clients }}}
	for port, want := range map[uint16]bool{80: true, 443: false} {
		if got := v.disproves(problem.ClientsFailing.Code, &watch{VIP: sampleVIP, Port: port}); got != want {
			t.Errorf("port %d: got %t", port, got)
		}
	}
}
