//test:pure
package incident

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/problem"
)

const webFails, webRecovers = "d1 open outage/service/web", "d1 resolved outage/service/web"

func TestServersThatFailInTurn(t *testing.T) {
	s := newSite(t)
	s.run(60, down("web1"))
	s.expectText("degraded: web1 is down: refused. Fix: repair web1", "d1 open host/d1")
	s.run(60, down("web1"), down("web2"))
	s.run(60, allDown...)
	s.expectText("no clients; web3 is down", "d1 open host/d2", webFails)
	s.run(60, down("web2"), down("web3"))
	s.expect("d1 open host/web3", webRecovers, "d1 resolved host/d1")
	s.run(60, allDown...)
	s.expect(webFails)
}

func TestOutageEndsAlthoughAServerStaysDown(t *testing.T) {
	s := newSite(t)
	for range 2 {
		s.run(60, allDown...)
		s.run(600, down("web3"))
	}
	s.expect(webFails, "d1 open host/web3", webRecovers, webFails, webRecovers)
}

func TestOutageEndsAfter15Seconds(t *testing.T) {
	s := newSite(t)
	s.run(60, allDown...)
	s.run(14)
	s.expect(webFails)
	s.run(2)
	s.expect(webRecovers)
}

func TestOutageOfAnotherVIPIsAnotherIncident(t *testing.T) {
	for k, prefix := range map[*problem.Kind]string{problem.VIPDown: "", problem.VIPUnreachable: "partial-"} {
		of := func(vip string) problem.Problem { return k.New(problem.Details{VIP: vip}) }
		for _, pause := range []int{8, 600} {
			s := newSite(t)
			s.run(pause, of("10.0.0.101"))
			s.run(60, of("10.0.0.101"), of(webVIP))
			s.expect("d1 open "+prefix+"outage/vip/10.0.0.101", "d1 open "+prefix+"outage/vip/10.0.0.100")
		}
	}
}

func TestOutageOfAnotherServiceIsAnotherIncident(t *testing.T) {
	for _, pause := range []int{8, 600} {
		s := newSite(t)
		s.run(pause, allDown...)
		s.run(60, with(allDown, serviceDown("mail"))...)
		s.expectText("critical: service mail serves no clients", webFails, "d1 open outage/service/mail")
	}
}

func TestPartialOutageHidesNoTotalOne(t *testing.T) {
	refused := problem.ClientsRefused.New(problem.Details{Service: "web"})
	partials := map[string]problem.Problem{"outage/new-clients/web": refused, "partial-outage/service/web": clientsFail("web", false)}
	for key, partial := range partials {
		s := newSite(t)
		s.run(60, partial)
		s.run(60, allDown...)
		s.expect("d1 open "+key, webFails)
		s.run(60, partial)
		s.expect(webRecovers)
		s.run(60)
		s.expect("d1 resolved " + key)
	}
}

func TestTotalOutageIncludesLaterSymptoms(t *testing.T) {
	s := newSite(t)
	s.run(600, allDown...)
	s.run(60, with(allDown, clientsFail("web", true))...)
	s.run(60, with(allDown, clientsFail("web", false))...)
	s.expect(webFails)
	s.run(60, clientsFail("web", false))
	s.expect("d1 open partial-outage/service/web", webRecovers)
}

func TestOutageOfAVIPIncludesItsClientsButNotItsServers(t *testing.T) {
	s := newSite(t)
	s.run(60, unreachable(webVIP))
	s.run(60, unreachable(webVIP), clientsFail("web", true))
	s.expect("d1 open outage/vip/10.0.0.100")
	s.run(60, with(allDown, unreachable(webVIP), clientsFail("web", true))...)
	s.expect(webFails)
}

func TestSharedOutageThatReturnsGetsItsOwnIncident(t *testing.T) {
	for _, order := range [][2]string{{"web", "mail"}, {"mail", "web"}} {
		s := newSite(t)
		s.run(60, outage, serviceDown("mail"))
		s.run(60, serviceDown(order[0]))
		s.expect("d1 open outage/service/web+1")
		s.run(60, outage, serviceDown("mail"))
		s.expect("d1 open outage/service/" + order[1])
		s.run(60, serviceDown(order[1]))
		s.expect("d1 resolved outage/service/web+1")
	}
}

func TestUnrelatedFailurePagesDuringAnOutage(t *testing.T) {
	storage := problem.Storage.New(problem.Details{Node: "d2"})
	standby := problem.StandbyUnavailable.New(problem.Details{Node: "d2"})
	byKey := map[string]problem.Problem{"host/mx1": down("mx1"), "certificate/a.pem": certificate, "storage": storage, "host/d2": standby}
	for key, p := range byKey {
		for _, pause := range []int{0, 8, 600} {
			s := newSite(t)
			s.run(pause, allDown...)
			s.run(60, with(allDown, p)...)
			s.expect(webFails, "d1 open "+key)
		}
	}
}

func TestServerThatFailsLaterIsNoPartOfAnOutageOfThePath(t *testing.T) {
	s := newSite(t)
	s.run(60, clientsFail("web", true))
	s.run(60, clientsFail("web", true), down("web3"))
	s.expect(webFails, "d1 open host/web3")
}

func TestSecondServerThatFailsItsClientsPages(t *testing.T) {
	fails := func(server string) problem.Problem {
		return problem.ServerFails.New(problem.Details{Service: "web", Server: server})
	}
	s := newSite(t)
	s.run(60, fails("web1"))
	s.run(60, fails("web1"), fails("web3"))
	s.expect("d1 open partial-outage/service/web", "d1 open host/web3")
}

// Nodes look for causes every 10 s, so an outage may be found before its cause.
func TestOutageNamesItsCause(t *testing.T) {
	onActive := dropped
	onActive.Severity = problem.Critical
	for _, cause := range []problem.Problem{dropped, onActive} {
		s := newSite(t)
		s.run(60, with(allDown, cause)...)
		s.expectText("no clients; d2 drops packets; web1 is down: refused; web2 is down: refused; and 1 more. Fix: remove the rule", webFails)
		s = newSite(t)
		s.run(10, outage)
		s.run(600, outage, cause)
		s.expectText("Fix: remove the rule", webFails, "d1 worse outage/service/web")
	}
}

func TestCauseThatOutlastsItsOutagePages(t *testing.T) {
	s := newSite(t)
	s.run(60, outage, dropped)
	s.run(60, dropped)
	s.expect(webFails, "d1 open packets_dropped", webRecovers)
}

func TestWarningStaysOpenWhileItIsCritical(t *testing.T) {
	expired := problem.CertificateExpired.New(problem.Details{Subject: "a.pem", Severity: problem.Degraded})
	s := newSite(t)
	s.run(60, expired)
	expired.Severity = problem.Critical
	s.run(60, expired)
	s.expect("d1 open certificate/a.pem", "d1 open partial-outage/certificate/a.pem")
}

func TestHostIsOneIncident(t *testing.T) {
	s := newSite(t)
	s.active, s.failed = "d2", []string{"d1", "web1"}
	s.run(10, down("web1"))
	s.run(60, down("web1"), noDirector, noSpareVote, problem.FailoverAtRisk.Newf("x"))
	s.expect("d2 open host/d1")
	s.run(60, down("web1"), noDirector, noSpareVote, certificate)
	s.expect("d2 open certificate/a.pem")
	s.failed = nil
	s.run(60, certificate)
	s.expect("d2 resolved host/d1")
}

// Pagers ignore a message with the key of an open incident.
func TestLaterFailureOfAHostHasAnotherKey(t *testing.T) {
	s := newSite(t)
	s.active = "d2"
	s.run(60, down("web1"))
	s.failed = []string{"d1", "web1"}
	s.run(60, down("web1"), noDirector, noSpareVote)
	s.expectText("degraded: d1 could not", "d2 open host/d1", "d2 open host/d1/2")
}

func TestWitnessIsNamed(t *testing.T) {
	s := newSite(t)
	s.failed = []string{"web3"}
	s.run(60, noSpareVote)
	s.expectText("voter web3 is missing", "d1 open host/web3")
}

func TestEveryProblemPagesOnceWithAFix(t *testing.T) {
	for _, k := range problem.Kinds() {
		if k.Severity == problem.Notice || k == problem.Handover {
			continue
		}
		for _, severity := range []problem.Severity{problem.Degraded, problem.Critical} {
			s := newSite(t)
			s.run(60, down("web1"))
			s.sent = nil
			s.run(60, down("web1"), k.New(problem.Details{Severity: severity, Node: "d2", Text: "second"}))
			s.run(60, down("web1"))
			if len(s.sent) != 2 || !strings.Contains(s.sent[0].Text, "second. Fix: ") || s.sent[0].Key != s.sent[1].Key {
				t.Errorf("%s, %s: %+v", k.Code, severity, s.sent)
			}
		}
	}
}

func TestFailureDuringAFailoverIsNotLost(t *testing.T) {
	s := newSite(t)
	s.failed = []string{"d1"}
	s.run(4, down("mx1"))
	s.expect()
	s.active = "d2"
	s.run(60, down("mx1"))
	s.expect("d2 open host/mx1")
}

func TestFlappingIsAtMostTwoIncidents(t *testing.T) {
	for key, problems := range map[string][]problem.Problem{"host/web3": {down("web3")}, "outage/service/web": allDown} {
		for _, pause := range []int{4, 10, 20, 60, 200} {
			s := newSite(t)
			for range 8 {
				s.run(6, problems...)
				s.run(pause)
			}
			s.run(600)
			want := []string{"d1 open " + key, "d1 resolved " + key}
			if pause > 15 {
				want = slices.Repeat(want, 2)
			}
			s.expect(want...)
		}
	}
}

func TestBlipDoesNotDelayTheNextEnd(t *testing.T) {
	s := newSite(t)
	s.run(2, down("web3"))
	s.run(120)
	s.run(60, down("web3"))
	s.run(20)
	s.expect("d1 open host/web3", "d1 resolved host/web3")
}

func TestMassFailureIsOneIncident(t *testing.T) {
	for _, perEvaluation := range []int{1000, 200, 25} {
		s := newSite(t)
		var list []problem.Problem
		for i := range 1000 {
			name := fmt.Sprint("app", i)
			list, s.services["web"] = append(list, down(name)), append(s.services["web"], name)
			if len(list)%perEvaluation == 0 {
				s.run(2, list...)
			}
		}
		s.run(30, list...)
		s.run(20)
		s.expect("d1 open service/web", "d1 resolved service/web")
	}
	var outages, warnings []problem.Problem
	for i := range 50 {
		outages = append(outages, serviceDown(fmt.Sprint("s", i)))
		warnings = append(warnings, problem.CertificateExpires.New(problem.Details{Subject: fmt.Sprint(i)}))
	}
	s := newSite(t)
	s.run(60, with(outages, warnings...)...)
	s.expect("d1 open outage/service/s0+49", "d1 open site")
}

func TestOutageOnlyExplainsAServerInItsOwnService(t *testing.T) {
	s := newSite(t)
	s.services["mail"] = []string{"web3"}
	noMail := with(nil, problem.ServerDown.New(problem.Details{Service: "mail", Server: "web3"}), serviceDown("mail"))
	s.run(600, noMail...)
	s.expect("d1 open outage/service/mail")
	for range 2 {
		s.run(60, with(noMail, down("web3"))...)
		s.expect("d1 open host/web3")
		s.run(600, noMail...)
		s.expect("d1 resolved host/web3")
	}
}

// Alertmanager has sent the ends of alerts whose beginning it had suppressed.
func TestPlannedWorkHasNoEnd(t *testing.T) {
	s := newSite(t)
	s.planned = true
	s.run(200, down("web3"), shortage)
	s.run(60)
	s.expect()
	s.run(60, down("web3"), outage)
	s.expect(webFails)
}

func TestPlannedWorkPagesOnceAfterAnHour(t *testing.T) {
	s := newSite(t)
	s.planned = true
	s.run(1200, shortage)
	s.restart(s.d1)
	s.restart(s.d2)
	s.run(1200, shortage)
	s.start(s.d1, []byte("[]"))
	s.run(1190, shortage)
	s.expect()
	s.run(20, shortage)
	s.expect("d1 open service/web")
	s.run(7200, shortage)
	s.run(20)
	s.run(3000, shortage)
	s.expect("d1 resolved service/web")
}

func TestDaemonThatKeepsRestartingIsNoPlannedWork(t *testing.T) {
	s := newSite(t)
	s.planned = true
	s.run(60, problem.DaemonFault.New(problem.Details{Node: "web2", Subject: problem.ByRestarts}))
	s.expect("d1 open host/d2")
}

func TestRouterThatFailsAllDirectorsIsOneIncident(t *testing.T) {
	s := newSite(t)
	s.run(60, problem.RouterDown.New(problem.Details{Node: "d1"}), problem.RouterDown.New(problem.Details{Node: "d2"}))
	s.expect("d1 open router_down")
}

func TestCauseOnOneHostDoesNotExplainAnother(t *testing.T) {
	s := newSite(t)
	s.run(60, problem.Network.New(problem.Details{Node: "web2", Severity: problem.Degraded}), down("web2"), down("web3"))
	s.expect("d1 open host/web3", "d1 open "+problem.Network.Code)
}

func TestLongKeyFitsPagerDuty(t *testing.T) {
	s := newSite(t)
	s.run(60, serviceDown(strings.Repeat("x", 120)))
	if len(s.sent) != 1 || len(s.sent[0].Key)+len("/")+127 > 255 {
		t.Errorf("got %+v", s.sent)
	}
}

func TestTimeUntilAMessage(t *testing.T) {
	vacancy := func(seconds int, problems ...problem.Problem) func(*site) {
		return func(s *site) {
			s.active = ""
			s.run(seconds, problems...)
			s.active = "d1"
		}
	}
	vacant := func(s *site) { s.active = "" }
	hasRival := func(s *site) { s.rivals = []api.Rival{{Name: "d2"}} }
	justPaged := func(s *site) { s.run(4, certificate) }
	for name, c := range map[string]struct {
		before   func(s *site)
		problems []problem.Problem
		want     int
	}{
		"a problem is found twice":        {func(*site) {}, with(nil, certificate), 2},
		"a restart can cause it":          {func(*site) {}, with(nil, noDirector), 16},
		"nodes are still joining":         {func(s *site) { s.restart(s.d1) }, with(nil, certificate), 8},
		"after one vacant evaluation":     {vacancy(2), with(nil, certificate), 2},
		"after two vacant evaluations":    {vacancy(4), with(nil, certificate), 16},
		"the second evaluation is vacant": {func(s *site) { s.run(2, certificate); vacant(s) }, with(nil, certificate), 100},
		"no director is active":           {vacant, with(nil, problem.NoActive.Newf("x")), 16},
		"an outage without a director":    {vacant, with(nil, outage), 2},
		"a rival may explain it":          {hasRival, with(nil, certificate), 16},
		"an outage waits for no rival":    {hasRival, with(nil, outage), 2},
		"a failure spreads":               {justPaged, with(nil, certificate, down("mx1")), 14},
		"it spreads to some clients":      {justPaged, with(nil, certificate, clientsFail("web", false)), 14},
		"it spreads to all clients":       {justPaged, with(nil, certificate, outage), 2},
		"another VIP is down":             {func(s *site) { s.run(60, vipDown(webVIP)) }, with(nil, vipDown(webVIP), certificate), 2},
		"a further outage begins":         {func(s *site) { s.run(2, serviceDown("mail")) }, with(nil, outage, serviceDown("mail")), 2},
		"a reported problem returns": {func(s *site) { s.run(60, down("mx1")); s.run(2, certificate) },
			with(nil, certificate, down("mx1")), 0},
		"planned work goes wrong": {func(s *site) { s.planned = true; s.run(60, noDirector); s.planned = false },
			with(nil, noDirector), 16},
		"a successor needs its own evidence": {func(s *site) { s.run(60, certificate); s.run(10); s.active = "d2" }, nil, 14},
		"a flap is forgotten":                {func(s *site) { s.run(6, certificate); s.run(60); s.run(310, certificate) }, nil, 14},
	} {
		s := newSite(t)
		c.before(s)
		if got := s.untilMessage(c.problems...); got != c.want {
			t.Errorf("%s: the message comes after %d s, want %d s", name, got, c.want)
		}
	}
}

func TestOutagesThatKeepBeginningPageEvery16Seconds(t *testing.T) {
	s := newSite(t)
	var outages []problem.Problem
	for i := range 17 {
		outages = append(outages, serviceDown(fmt.Sprint("s", i)))
		s.run(2, outages...)
	}
	s.expect("d1 open outage/service/s0+7", "d1 open outage/service/s8+7")
}

func TestRivalOfAnyGroupIsAwaited(t *testing.T) {
	s := Site{Cluster: &api.Cluster{Groups: []api.Group{{Rivals: []api.Rival{{Name: "d2"}}}, {}}}}
	if !s.awaitsCause() {
		t.Error("the second group hides the rival of the first")
	}
}

// The next evaluation comes sooner while a message is pending.
func TestPendingMessage(t *testing.T) {
	for name, c := range map[string]struct {
		play func(s *site)
		want bool
	}{
		"a problem has begun":              {func(s *site) { s.run(2, certificate) }, true},
		"it has paged":                     {func(s *site) { s.run(6, certificate) }, false},
		"it must last":                     {func(s *site) { s.run(6, noDirector) }, true},
		"it is postponed":                  {func(s *site) { s.run(4, certificate); s.run(6, certificate, down("mx1")) }, true},
		"it is planned":                    {func(s *site) { s.planned = true; s.run(6, shortage) }, false},
		"it has ended":                     {func(s *site) { s.run(20, certificate); s.run(6) }, true},
		"it has ended while another pages": {func(s *site) { s.run(20, certificate); s.run(4, down("mx1")) }, true},
		"it has ended during planned work": {func(s *site) { s.run(20, certificate); s.planned = true; s.run(6, shortage) }, true},
		"it has ended, unlike another": {func(s *site) {
			s.run(20, certificate, down("mx1"))
			s.drained = []string{"mx1"}
			s.run(6)
		}, true},
	} {
		s := newSite(t)
		c.play(s)
		if got := s.d1.tracker.pending; got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// With the same key, the new incident would replace the end before it is sent, and pagers would ignore its beginning.
func TestFailureOfAHostThatPagesAsAnotherEnds(t *testing.T) {
	s := newSite(t)
	s.run(4, down("web1"))
	s.run(20, problem.TrackerFails.New(problem.Details{Node: "d1"}))
	s.expect("d1 open host/d1", "d1 open host/d1/2", "d1 resolved host/d1")
}

func TestOnlyANewFailoverRepeatsMessages(t *testing.T) {
	s := newSite(t)
	dated, failover := certificate, s.failover("d1")
	dated.Since = s.now
	s.run(20, dated)
	s.active = "d2"
	s.run(20, dated)
	s.expect("d1 open certificate/a.pem")
	s.run(20, dated, failover)
	s.active = "d1"
	s.run(20, dated, failover)
	s.sent, s.active = nil, "d2"
	s.run(20, dated, failover)
	s.expect()
}

func TestOutageAfterAPauseOfEvaluationsIsOneIncident(t *testing.T) {
	s := newSite(t)
	s.run(10, outage)
	s.run(20)
	s.now = s.now.Add(2 * flapMemory)
	s.run(10, outage)
	s.active = "d2"
	s.run(10, outage)
	s.expect(webFails, webRecovers, webFails)
}

func TestEndedProblemIsForgotten(t *testing.T) {
	s := newSite(t)
	s.run(10, certificate)
	s.run(310)
	if n := len(s.d1.tracker.entries); n > 0 {
		t.Errorf("%d entries remain", n)
	}
}

func TestIncidentStaysTentativeUntilItsDirectorHasCaughtUp(t *testing.T) {
	s := newSite(t)
	s.active, s.d1.cutOff, s.d2.cutOff = "", true, true
	s.run(10, vipDown(webVIP))
	s.active = "d1"
	for _, want := range []bool{true, false} {
		s.run(10, vipDown(webVIP))
		if got := s.d1.ledger.open()[0].Tentative; got != want {
			t.Errorf("got %t, want %t", got, want)
		}
	}
}

func TestEarliestOnsetOfPlannedWorkPrevails(t *testing.T) {
	s := newSite(t)
	s.planned = true
	id, began := "overdue "+fmt.Sprint(shortage.Key()), s.now
	s.run(10, shortage, outage)
	for _, c := range []struct {
		learned []time.Duration
		want    time.Duration
	}{{[]time.Duration{time.Second}, 0}, {[]time.Duration{-time.Minute, -time.Hour, -time.Second}, -time.Hour}} {
		for _, d := range c.learned {
			s.d1.tracker.learnOnsets(map[string]time.Time{id: began.Add(d)})
		}
		v := s.inventory(shortage, outage)
		s.d1.tracker.record(v.findings(v.hosts), v.Time, false)
		if got := s.d1.tracker.plannedOnsets(); len(got) != 1 || !got[id].Equal(began.Add(c.want)) {
			t.Errorf("after %v, got %v", c.learned, got)
		}
	}
}

func TestOutageIsRestoredFromItsWatch(t *testing.T) {
	s := newSite(t)
	for _, p := range []problem.Problem{vipDown(webVIP), clientsFail("web", false), certificate} {
		e := s.entryOf(p, 0)
		w := s.inventory(p).watchOf(&e.finding, nil)
		if got := findingOf(&w, new(incident)).loss; got != e.loss {
			t.Errorf("%s: got %+v, want %+v", p.Code, got, e.loss)
		}
	}
}

func TestOnlyAnOutageOfThisReleaseIsAmendedWithItsCause(t *testing.T) {
	for _, c := range []struct {
		severity problem.Severity
		message  int64
		want     bool
	}{{problem.Critical, 1, true}, {problem.Degraded, 1, false}, {problem.Critical, 0, false}} {
		s := newSite(t)
		e, in := s.entryOf(outage, 0), &incident{Key: "k", Severity: c.severity, Message: c.message}
		in.Problems = []watch{{ID: e.id}}
		s.d1.ledger.incidents[in.Key], s.d1.tracker.entries[e.id] = in, e
		s.d1.tracker.addCauses(map[*entry][]*entry{e: {s.entryOf(dropped, 0)}}, s.now)
		if amended := in.Message != c.message; amended != c.want {
			t.Errorf("%+v: got %t", c, amended)
		}
	}
}

func TestProblemReturnsByItsKeyOrID(t *testing.T) {
	in := &incident{Key: "a/2", Ended: time.Now()}
	for _, tc := range []struct {
		key, id string
		want    bool
	}{{"a", "x", true}, {"", "a", true}, {"x", "x", false}} {
		tr := newTracker(newLedger("d1"))
		tr.entries[tc.id] = &entry{finding: finding{key: tc.key, id: tc.id}, present: true, first: in.Ended.Add(time.Second)}
		if got := tr.hasReturned(in); got != tc.want {
			t.Errorf("%+v: got %t", tc, got)
		}
	}
}

func TestFinishedWorkHasNoOnset(t *testing.T) {
	tr := newTracker(newLedger("d1"))
	tr.entries["a"] = &entry{finding: finding{overdue: true}}
	if got := tr.plannedOnsets(); len(got) != 0 {
		t.Errorf("got %v", got)
	}
}
