package incident

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

func onNode(k *problem.Kind, node string) problem.Problem { return k.New(problem.Details{Node: node}) }

func ofService(k *problem.Kind, service string) problem.Problem {
	return k.New(problem.Details{Service: service})
}

func asCritical(p problem.Problem) problem.Problem {
	p.Severity = problem.Critical
	return p
}

// In these rows, web3 has failed as a voter.
func TestWhatExplainsAProblem(t *testing.T) {
	const together, later = 10, 60 // seconds after the reported problem
	noVIP, allFail, someFail := vipDown(webVIP), clientsFail("web", true), clientsFail("web", false)
	network, noReplies := onNode(problem.Network, "web2"), ofService(problem.ServersUnreachable, "web")
	noChecks := ofService(problem.ChecksCannotRun, "web")
	ended := func(reported, _ *entry) { reported.present, reported.last = false, reported.last.Add(-time.Second) }
	overdue := func(_, e *entry) { e.overdue = true }
	for i, c := range []struct {
		reported, p problem.Problem
		after       int
		change      func(reported, e *entry)
		want        bool
	}{
		// An outage, and another one.
		{noVIP, allFail, later, nil, true},
		{noVIP, allFail, later, ended, false},
		{asCritical(dropped), someFail, together, nil, true},
		{asCritical(dropped), someFail, later, nil, false},
		{asCritical(dropped), allFail, together, nil, false},
		{dropped, someFail, together, nil, false},

		// An outage, and a real server.
		{noVIP, down("web3"), together, nil, true},
		{noVIP, down("web2"), together, nil, false},
		{serviceDown("mail"), down("web3"), together, nil, false},
		{asCritical(network), down("web2"), together, nil, true},
		{asCritical(network), down("web2"), later, nil, false},

		// An outage, and another lesser problem.
		{allFail, shortage, later, nil, true},
		{allFail, shortage, later, ended, false},
		{allFail, shortage, later, overdue, false},
		{allFail, problem.ClientsMissing.New(problem.Details{VIP: webVIP}), later, nil, true},
		{serviceDown("mail"), shortage, together, nil, false},
		{outage, ofService(problem.CheckUnproven, "web"), together, nil, false},
		{noVIP, noDirector, together, nil, true},
		{noVIP, noDirector, later, nil, false},
		{outage, dropped, later, nil, false},
		{outage, noChecks, together, nil, true},
		{serviceDown("mail"), noChecks, together, nil, false},
		{outage, problem.LookupFails.New(problem.Details{Pool: "shop"}), together, nil, false},
		{outage, problem.OrderFailed.Newf("x"), together, nil, false},
		{allFail, problem.OrderFailed.Newf("x"), together, nil, true},

		// Two lesser problems.
		{down("web1"), shortage, later, nil, true},
		{down("web1"), shortage, later, overdue, false},
		{down("web1"), noReplies, together, nil, true},
		{noReplies, shortage, together, nil, true},
		{noReplies, shortage, later, nil, false},
		{noChecks, down("web1"), together, nil, true},
		{onNode(problem.Network, "d1"), noDirector, together, nil, true},
		{onNode(problem.Network, "d2"), noDirector, together, nil, false},
		{onNode(problem.Network, "d1"), onNode(problem.HookFailed, "d1"), together, nil, false},
	} {
		s := newSite(t)
		s.failed = []string{"web3"}
		x, e, known := s.entryOf(c.reported, c.after), s.entryOf(c.p, 0), newReported(s.inventory().hosts)
		if c.change != nil {
			c.change(x, e)
		}
		known.add(x)
		if got := known.explanation(e) != nil; got != c.want {
			t.Errorf("row %d: %s explains %s after %d s: got %t", i, x.id, e.id, c.after, got)
		}
	}
}

func TestIncidentThatAProblemJoins(t *testing.T) {
	tracker, noReplies := onNode(problem.TrackerFails, "d1"), ofService(problem.ServersUnreachable, "web")
	for name, c := range map[string]struct {
		reported, p problem.Problem
		after       int
		present     bool
		want        bool
	}{
		"the same node":                  {noDirector, tracker, 60, true, true},
		"the same host at the same time": {down("web1"), tracker, 10, true, true},
		"that failure has ended":         {down("web1"), tracker, 10, false, false},
		"the same service, later":        {shortage, noReplies, 60, true, false},
	} {
		s := newSite(t)
		waiting, x := s.entryOf(c.reported, c.after), s.entryOf(c.reported, c.after)
		x.incident, x.present = new(incident), c.present
		known := newReported(s.inventory().hosts)
		known.add(waiting) // it has no incident yet
		known.add(x)
		if got := known.incidentOf(s.entryOf(c.p, 0)) != nil; got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// Otherwise each of 1,000 failed servers would be compared with all others.
func TestOneServerOfAServiceIsACandidate(t *testing.T) {
	s := newSite(t)
	known := newReported(s.inventory().hosts)
	for _, p := range allDown {
		known.add(s.entryOf(p, 0))
	}
	if got := known.byObject["service/web"]; len(got) != 2 {
		t.Errorf("got %d candidates, want the outage and the last server", len(got))
	}
}

// failedServer returns the entry of web1 in a service.
func failedServer(service string) *entry {
	p := problem.ServerDown.New(problem.Details{Service: service, Server: "web1"})
	return &entry{finding: finding{Problem: p, id: serverID(&p) + " in " + objectOf(&p), key: "host/web1", subject: "web1"}}
}

func TestIncidentOfAnEmptyServiceDoesNotCoverItsHosts(t *testing.T) {
	web := problem.Problem{Service: "web"}
	lesser := &entry{finding: finding{Problem: problem.PoolDown.New(problem.Details{Service: "web"})}}
	ofNode := failedServer("web")
	ofNode.Server = ""
	for name, tc := range map[string]struct {
		first, other *entry
		covers       bool
	}{
		"service is down":   {failedServer("web"), outageEntry(problem.ServiceDown, web, 0), false},
		"some clients fail": {failedServer("web"), outageEntry(problem.ClientsFailing, web, 0), true},
		"no outage":         {failedServer("web"), lesser, true},
		"no real server":    {ofNode, outageEntry(problem.ServiceDown, web, 0), true},
	} {
		r := newReported(nil)
		tc.first.incident = new(incident)
		r.add(tc.first)
		r.add(tc.other)
		if got := r.incidentOf(failedServer("mail")) != nil; got != tc.covers {
			t.Errorf("%s: covered: %t", name, got)
		}
	}
}

func TestVIPSharesAnObjectWithItsServices(t *testing.T) {
	vip, web := &finding{Problem: problem.Problem{VIP: sampleVIP}}, &finding{Problem: problem.Problem{VIP: sampleVIP, Service: "web"}}
	if !vip.sharesObject(web) || !web.sharesObject(vip) {
		t.Errorf("got %t, and the other way %t", vip.sharesObject(web), web.sharesObject(vip))
	}
}
