package incident

import (
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/observe/clientwatch"
	"github.com/drover-lb/drover/internal/problem"
)

func TestSymptomEndsWithEvidence(t *testing.T) {
	returnPath := problem.ReturnPath.New(problem.Details{VIP: webVIP, Total: true})
	for _, c := range []struct {
		p   api.Problem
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
		s.expect("d2 resolved " + c.key)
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
	fails := func(server string) api.Problem {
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
			{Name: "app1", State: c.agent, Agent: &api.Agent{Pool: "shop"}},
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
