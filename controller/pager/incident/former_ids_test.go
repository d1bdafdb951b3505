package incident

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

// fileOf010 has a dead port and a failed server, as release 0.10 stores them.
const fileOf010 = `[
{"key":"outage/vip/10.0.0.100","severity":"critical","title":"port 25","opened":"2026-01-31T11:00:00Z","revision":5,"message":5,
 "author":"d1","delivered":["pager"],"problems":[
 {"id":"outage/vip/10.0.0.100","code":"port_down","severity":"critical","vip":"10.0.0.100"}]},
{"key":"host/mx1","severity":"degraded","title":"mx1","opened":"2026-01-31T11:00:00Z","revision":6,"message":6,
 "author":"d1","delivered":["pager"],"problems":[
 {"id":"server server_down mx1","code":"server_down","severity":"degraded","subject":"mx1","service":"mail","server":"mx1"}]}]`

var noMail = problem.PortDown.New(problem.Details{VIP: webVIP, Port: 25, WholePort: true})

func TestIncidentsOf010KeepTheirKeys(t *testing.T) {
	s := newSite(t)
	s.start(s.d1, []byte(fileOf010))
	s.start(s.d2, []byte(fileOf010))
	s.active = "d2"
	s.run(600, noMail, down("mx1"))
	s.expect()
	s.run(60, noMail, down("mx1"), vipDown(webVIP))
	s.expect("d2 open outage/vip/10.0.0.100/2")
	s.run(60, noMail)
	s.expect("d2 resolved outage/vip/10.0.0.100/2", "d1 resolved host/mx1")
	s.run(60)
	s.expect("d1 resolved outage/vip/10.0.0.100")
}

// Planned work only hides the problems that have no incident.
func TestIncidentOf010StaysOpenDuringPlannedWork(t *testing.T) {
	s := newSite(t)
	s.start(s.d1, []byte(fileOf010))
	s.start(s.d2, []byte(fileOf010))
	s.planned = true
	s.run(600, noMail, down("mx1"))
	s.expect()
	s.run(60, noMail)
	s.expect("d1 resolved host/mx1")
}

// After a downgrade, release 0.10 finds the problems of an incident by these IDs.
func TestWatchesHaveTheIDsOf010(t *testing.T) {
	s := newSite(t)
	s.run(60, noMail, down("mx1"))
	var got []string
	for _, in := range s.d1.ledger.open() {
		got = append(got, in.Problems[0].ID)
	}
	if want := []string{"outage/vip/10.0.0.100", "server server_down mx1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Release 0.10 drops the fields that distinguish the watches of two ports.
func TestTwoPortsKeepTheirIncidentsThrough010(t *testing.T) {
	noWeb := problem.PortDown.New(problem.Details{VIP: webVIP, Port: 80, WholePort: true})
	s := newSite(t)
	s.run(60, noMail)
	s.run(60, noMail, noWeb)
	s.sent = nil
	for _, d := range []*director{s.d1, s.d2} {
		s.start(d, regexp.MustCompile(`,"(finding|port)":[^,}]*`).ReplaceAll(encodeFile(d.stored()), nil))
		d.published = nil
	}
	s.run(60, noMail, noWeb)
	s.expect()
	s.run(60, noMail)
	s.expect("d1 resolved outage/port/10.0.0.100:80")
}

func TestAbsentProblemOf010HidesNoLargerLoss(t *testing.T) {
	s := newSite(t)
	s.start(s.d1, []byte(fileOf010))
	s.start(s.d2, []byte(fileOf010))
	s.run(60, vipDown(webVIP), down("mx1"))
	s.expect("d1 open outage/vip/10.0.0.100/2")
}

func TestIDsOfFormerWatches(t *testing.T) {
	const whole, partial = "outage/vip/" + sampleVIP, "partial-outage/vip/" + sampleVIP
	for _, tc := range []struct {
		kind     *problem.Kind
		id, want string
	}{
		{problem.PortDown, whole, "outage/port/" + sampleVIP},
		{problem.VIPDown, whole, whole},
		{problem.ClientsFailing, partial, partial},
	} {
		if got := idOf(&watch{ID: tc.id, Code: tc.kind.Code, VIP: sampleVIP}); got != tc.want {
			t.Errorf("%s as %s: got %s, want %s", tc.kind.Code, tc.id, got, tc.want)
		}
	}
}

func TestFormerIDsOfFindings(t *testing.T) {
	overdue := failedServer("web")
	overdue.overdue, overdue.id = true, "overdue work"
	for want, e := range map[string]*entry{
		"outage/vip/" + sampleVIP: outageEntry(problem.ClientsFailing, problem.Problem{VIP: sampleVIP, Total: true}, 0),
		"outage/pool/app":         outageEntry(problem.ClientsFailing, problem.Problem{Pool: "app", AllClients: true}, 0),
		"overdue work":            overdue,
		"lesser":                  {finding: finding{id: "lesser"}},
	} {
		if got := e.formerID(&e.Problem); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestFindingsThatFormerWatchesAdopt(t *testing.T) {
	port := func(number uint16) finding {
		return outageEntry(problem.PortDown, problem.Problem{VIP: sampleVIP, Port: number, WholePort: true}, 0).finding
	}
	inPool := func(pool string) finding {
		f := failedServer("").finding
		f.Pool, f.id = pool, "in "+pool
		return f
	}
	http, https, web, mail := port(80), port(443), failedServer("web").finding, failedServer("mail").finding
	ofPort := func(finding string) watch {
		return watch{ID: "outage/vip/" + sampleVIP, Code: problem.PortDown.Code, Finding: finding}
	}
	ofServer := func(service, pool, finding string) watch {
		return watch{ID: serverID(&web.Problem), Code: web.Code, Server: "web1", Service: service, Pool: pool, Finding: finding}
	}
	for name, tc := range map[string]struct {
		findings []finding
		watches  []watch
		want     []string
	}{
		"two ports":        {[]finding{http, https}, []watch{ofPort(""), ofPort("")}, []string{http.id, https.id}},
		"one is linked":    {[]finding{https}, []watch{ofPort("earlier"), ofPort("")}, []string{"earlier", https.id}},
		"its service":      {[]finding{web, mail}, []watch{ofServer("web", "", "")}, []string{web.id}},
		"its pool":         {[]finding{inPool("a"), inPool("b")}, []watch{ofServer("", "a", "")}, []string{"in a"}},
		"a watched server": {[]finding{web}, []watch{ofServer("web", "", web.id), ofServer("web", "", "")}, []string{web.id, web.id}},
	} {
		l, in := newLedger("d1"), &incident{Key: http.id, Problems: tc.watches}
		l.incidents[in.Key] = in
		l.adopt(tc.findings)
		if !slices.EqualFunc(in.Problems, tc.want, func(w watch, id string) bool { return w.Finding == id }) {
			t.Errorf("%s: got %+v, want %q", name, in.Problems, tc.want)
		}
	}
}

func TestFormerEndGetsNoReceipt(t *testing.T) {
	if in := withFormerReceipts(incident{Ended: time.Now(), Author: "d1", Delivered: []string{"a"}}, "d1"); len(in.Receipts) != 0 {
		t.Errorf("got %+v", in.Receipts)
	}
}

func TestAdoptedProblemHasItsIncidentAtOnce(t *testing.T) {
	s := newSite(t)
	s.start(s.d1, []byte(fileOf010))
	for range 60 {
		s.run(1, noMail)
		if e := s.d1.tracker.entries[lossOf(&noMail).key()]; e != nil {
			if e.incident == nil {
				t.Error("the problem counts as unreported")
			}
			return
		}
	}
	t.Error("the problem was never evaluated")
}
