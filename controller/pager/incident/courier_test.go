package incident

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

func TestHandoverWithEmptyQueuesSendsNothing(t *testing.T) {
	s := newSite(t)
	s.run(60, down("mx1"), certificate)
	s.run(60, down("mx1"))
	s.sent, s.active = nil, "d2"
	s.restart(s.d1)
	s.run(60, down("mx1"))
	s.expect()
	s.run(60)
	s.expect("d1 resolved host/mx1") // its sink may be on its own host
}

func TestEndOfALostDirectorsIncident(t *testing.T) {
	s := newSite(t)
	s.run(60, down("mx1"))
	s.sent, s.active, s.failed = nil, "d2", []string{"d1"}
	s.run(20)
	s.expect("d2 resolved host/mx1")
	s.failed = nil
	s.restart(s.d1)
	s.run(600)
	s.expect("d1 resolved host/mx1")
}

func TestSenderEndsWhatAnotherDirectorCannot(t *testing.T) {
	s := newSite(t)
	s.run(60, down("mx1"))
	s.sent, s.active, s.d1.cutOff = nil, "d2", true
	s.run(40)
	s.expect("d2 resolved host/mx1")
	s.d1.cutOff = false
	s.run(600)
	s.expect("d1 resolved host/mx1")
}

func TestFailoverOnlyRepeatsOpenOutages(t *testing.T) {
	s := newSite(t)
	lasting := with(allDown, down("mx2"))
	s.run(60, with(lasting, certificate)...)
	s.run(60, lasting...)
	s.sent, s.active, s.failed = nil, "d2", []string{"d1"}
	s.run(600, with(lasting, s.failover("d1"))...)
	for i, e := range s.sent {
		if isFirst := i == 0; e.Repeated != isFirst || strings.HasPrefix(e.Text, "critical: repeated after a failover: ") != isFirst {
			t.Errorf("got %+v", e)
		}
	}
	s.expect("d2 open outage/service/web", "d2 open host/d1")
}

func TestUndeliveredOutageIsNoRepetition(t *testing.T) {
	s := newSite(t)
	s.d1.cutOff = true
	s.run(10, allDown...)
	s.active, s.failed = "d2", []string{"d1"}
	s.run(2, with(allDown, s.failover("d1"))...)
	s.expectText("critical: service web", "d2 open outage/service/web")
}

func TestSuccessorSendsNoEndThatIsUntrue(t *testing.T) {
	s := newSite(t)
	s.run(60, allDown...)
	s.sent, s.d1.cutOff = nil, true
	s.run(22)
	s.active, s.failed = "d2", []string{"d1"}
	s.run(600, allDown...)
	s.expect("d2 open outage/service/web/2") // the pager would ignore the key that it still has
	s.run(60)
	s.expect("d2 resolved outage/service/web/2", "d2 resolved outage/service/web") // the old end has waited for the evidence too
}

func TestNextProcessSendsWhatWasQueued(t *testing.T) {
	s := newSite(t)
	s.d2.sink = ""
	s.run(60, certificate)
	s.d1.cutOff = true
	s.run(7200, allDown...)
	s.restart(s.d1)
	s.d1.cutOff = false
	s.run(20, allDown...)
	s.expect("d1 open certificate/a.pem", webFails, "d1 resolved certificate/a.pem")
}

func TestStandbyDeliversWhatTheSenderCannot(t *testing.T) {
	for name, fail := range map[string]func(d *director){
		"is cut off":  func(d *director) { d.cutOff = true },
		"is rejected": func(d *director) { d.rejected = true },
		"has no sink": func(d *director) { d.sink = "" },
		"is stalled":  func(d *director) { d.stalled = true },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			fail(s.d1)
			s.run(30, allDown...)
			s.expect("d2 open outage/service/web")
			s.run(40)
			s.expect("d2 resolved outage/service/web")
			s.d1.cutOff, s.d1.rejected = false, false
			s.run(60)
			s.expect()
		})
	}
}

func TestRejectedMessageIsOfferedAgain(t *testing.T) {
	s := newSite(t)
	s.d2.sink, s.d1.rejected = "", true
	s.run(600, allDown...)
	s.d1.rejected = false
	s.run(30, allDown...)
	s.expect(webFails)
}

func TestSinkWithAnotherNameGetsOnlyWhatConcernsIt(t *testing.T) {
	s := newSite(t)
	s.d2.sink = "other"
	s.run(60, down("mx1"), certificate)
	s.run(60, down("mx1"))
	s.expect("d1 open certificate/a.pem", "d1 open host/mx1", "d1 resolved certificate/a.pem")
	s.active = "d2"
	s.run(60, down("mx1"))
	s.run(60)
	s.expect("d2 open host/mx1", "d2 resolved host/mx1", "d1 resolved host/mx1")
}

func TestSinkForErrorsGetsOnlyOutages(t *testing.T) {
	s := newSite(t)
	s.d1.level, s.d2.level = slog.LevelError, slog.LevelError
	s.run(60, with(allDown, certificate)...)
	s.run(60)
	s.expect(webFails, webRecovers)
	if s.d1.deliver(s.now) || s.d2.deliver(s.now) {
		t.Error("a director still waits for a delivery")
	}
}

// The sink of a director that was cut off accepts an old message before that director learns of the end.
func TestLateBeginningIsEndedAgain(t *testing.T) {
	s := newSite(t)
	s.d1.cutOff = true
	s.run(30, certificate)
	s.isolated, s.active = map[string][]problem.Problem{"d1": nil}, "d2"
	late := *s.d1.ledger.open()[0]
	s.run(60)
	s.d1.cutOff = false
	s.d1.courier.finished("pager", late, notify.Accepted, s.now)
	s.isolated = nil
	s.run(40)
	s.expect("d2 open certificate/a.pem", "d2 resolved certificate/a.pem", "d1 resolved certificate/a.pem")
}

func TestIsolatedDirectorOnlyReportsThat(t *testing.T) {
	s := newSite(t)
	s.run(60, certificate)
	s.isolated = map[string][]problem.Problem{"d2": {vipDown(webVIP), noSpareVote, down("web2")}}
	s.run(10, certificate)
	s.isolated["d2"] = with(allDown, s.isolated["d2"]...)
	s.run(60, certificate)
	s.isolated = nil
	s.run(60, certificate)
	s.expect("d1 open certificate/a.pem", "d2 open outage/vip/10.0.0.100", "d2 resolved outage/vip/10.0.0.100")
}

// Its queue drops the message, because another director has served.
func TestViewOfADirectorThatWasCutOffDoesNotSpread(t *testing.T) {
	s := newSite(t)
	s.isolated, s.d2.cutOff = map[string][]problem.Problem{"d2": {vipDown(webVIP)}}, true
	s.run(60)
	s.isolated = nil
	s.run(60)
	s.expect()
	if len(s.d2.queue) != 1 || !s.d2.queue[0].Mark.(incident).Tentative || len(s.d2.ledger.open()) > 0 {
		t.Errorf("the queue has %+v, and %d incidents are open", s.d2.queue, len(s.d2.ledger.open()))
	}
}

func TestStandbyDeliversWhileNoDirectorIsActive(t *testing.T) {
	s := newSite(t)
	s.active, s.d1.cutOff = "", true
	s.run(40, vipDown(webVIP))
	s.expect("d2 open outage/vip/10.0.0.100")
}

func TestDirectorThatWasDownReopensNothing(t *testing.T) {
	s := newSite(t)
	s.run(60, certificate)
	s.failed = []string{"d2"}
	s.run(7200)
	s.sent, s.failed, s.active = nil, nil, "d2"
	s.restart(s.d2)
	s.run(60)
	s.expect()
}

func TestManyEndsAtOnce(t *testing.T) {
	const n = maxEnds + 10
	for _, sinkFails := range []bool{false, true} {
		s := newSite(t)
		s.d2.sink = ""
		var problems []problem.Problem
		for i := range n {
			problems = append(problems, problem.CertificateExpires.New(problem.Details{Subject: fmt.Sprint(i, ".pem")}))
			s.run(20, problems...)
		}
		s.sent, s.d1.rejected = nil, sinkFails
		s.run(600)
		s.d1.rejected = false
		s.run(60)
		ended := make(map[string]bool)
		for _, e := range s.sent {
			ended[e.Key] = true
		}
		if len(ended) != n || len(s.sent) != n {
			t.Errorf("%d messages have ended %d of %d incidents", len(s.sent), len(ended), n)
		}
		if kept := len(s.d1.ledger.incidents); kept != maxEnds {
			t.Errorf("%d ends are kept", kept)
		}
	}
}

// queues are sinks that accept nothing.
type queues map[string][]notify.Event

func (q queues) IncidentSinks() map[string]notify.Subscription {
	sinks := make(map[string]notify.Subscription)
	for name := range q {
		sinks[name] = notify.Subscription{}
	}
	return sinks
}

func (q queues) SendIncident(sink string, e notify.Event) { q[sink] = append(q[sink], e) }

func (q queues) RetainIncidents(sink string, keep func(*notify.Event) bool) {
	q[sink] = slices.DeleteFunc(q[sink], func(e notify.Event) bool { return !keep(&e) })
}

func TestWhatStaysInAQueue(t *testing.T) {
	now, first := time.Now(), []string{"first"}
	ended := incident{Key: "k", Severity: problem.Degraded, Message: 2, Author: "d1", Ended: now, Audience: first}
	delivered, expired := ended, ended
	delivered.Delivered, expired.Ended = first, now.Add(-maxEndAge-time.Second)
	for name, c := range map[string]struct {
		in        incident
		queued    int64 // a message; 0 for none
		overtaken bool
		want      int // events in the queue
	}{
		"an undelivered end":                 {ended, 0, false, 1},
		"it is too old":                      {expired, 0, false, 0},
		"another director has delivered it":  {delivered, 2, false, 0},
		"a later message than that":          {delivered, 3, false, 1},
		"an older message has arrived since": {delivered, 2, true, 1},
	} {
		q := queues{"first": nil, "second": nil}
		d := newDesk("d1", q)
		d.ledger.incidents["k"] = &c.in
		if c.queued > 0 {
			q["first"] = []notify.Event{{Key: "k", Mark: incident{Message: c.queued}}}
		}
		if c.overtaken { // the repetition is in the queue
			c.in.Receipts = []receipt{{Sink: "first", Director: "d1", Accepted: 1, Open: true}}
		}
		busy := d.deliver(now)
		if len(q["first"]) != c.want || busy != (c.want > 0) {
			t.Errorf("%s: the queue has %d events, and busy is %t", name, len(q["first"]), busy)
		}
	}
}

func TestDelayOfAnotherDirectorsMessage(t *testing.T) {
	withSink := gossip.Incidents{Sinks: []string{"pager"}}
	for name, c := range map[string]struct {
		sender, other string
		peer          peer
		want          time.Duration
	}{
		"the sender":                {"d2", "d1", peer{withSink, true}, handoverDelay},
		"the first standby":         {"d0", "d3", peer{withSink, true}, relayDelay},
		"the second standby":        {"d0", "d1", peer{withSink, true}, 2 * relayDelay},
		"the first one has failed":  {"d0", "d1", peer{withSink, false}, relayDelay},
		"the first one has no sink": {"d0", "d1", peer{alive: true}, relayDelay},
	} {
		q, began := queues{"pager": nil}, time.Now()
		d := newDesk("d2", q)
		d.sender, d.peers, d.ledger.sinks = c.sender, map[string]peer{c.other: c.peer}, withSink.Sinks
		d.ledger.incidents["k"] = &incident{Key: "k", Severity: problem.Degraded, Message: 1, Author: "d0"}
		var waited time.Duration
		for d.deliver(began); len(q["pager"]) == 0 && waited < time.Minute; d.deliver(began.Add(waited)) {
			waited += time.Second
		}
		if waited != c.want {
			t.Errorf("%s: got %s, want %s", name, waited, c.want)
		}
	}
}

func TestSenderWithoutAnActiveDirector(t *testing.T) {
	members := []api.Member{{Name: "agent", Role: "realserver", State: "alive"}, {Name: "d1", Role: "director", State: "alive"}}
	for want, c := range map[string]*api.Cluster{"d2": {}, "d1": {Groups: []api.Group{{}}, Members: members}} {
		if got := newDesk("d2", queues{}).chooseSender(c); got != want {
			t.Errorf("%+v: got %s, want %s", c, got, want)
		}
	}
}

func TestPlannedWorkOfALostDirectorIsOutdated(t *testing.T) {
	s := newSite(t)
	s.planned, s.failed = true, []string{"d2"}
	s.d2.published.Planned = map[string]time.Time{"overdue " + fmt.Sprint(shortage.Key()): s.now.Add(-2 * time.Hour)}
	s.run(10, shortage)
	s.expect()
}

func TestBeginningThatMayHaveArrivedIsEnded(t *testing.T) {
	for _, recovers := range []bool{true, false} {
		s := newSite(t)
		s.d1.doubtful = true
		s.run(60, allDown...)
		s.restart(s.d1)
		s.sent, s.d1.doubtful = nil, !recovers
		s.run(3600)
		s.expect(webRecovers, "d2 resolved outage/service/web") // each may have its own recipient
	}
}

// untrueEnd returns a site with an outage that has returned before the end of the first one was delivered. Only d2 runs.
func untrueEnd(t *testing.T) *site {
	s := newSite(t)
	s.run(60, allDown...)
	s.d1.cutOff = true
	s.run(22)
	s.active, s.failed = "d2", []string{"d1"}
	s.run(60, allDown...)
	s.sent = nil
	return s
}

func TestRestartReleasesNoEndThatIsUntrue(t *testing.T) {
	s := untrueEnd(t)
	s.failed, s.d1.cutOff = nil, false
	s.restart(s.d1)
	s.restart(s.d2)
	s.run(60, allDown...)
	s.expect()
}

func TestBriefRecoveryReleasesNoEndThatIsUntrue(t *testing.T) {
	s := untrueEnd(t)
	s.run(6)
	s.run(60, allDown...)
	s.expect()
}

func TestStoredEndDoesNotResolveALaterOutage(t *testing.T) {
	s := newSite(t)
	s.run(60, allDown...)
	s.d1.cutOff = true
	s.run(22)
	s.active, s.failed = "d2", []string{"d1"}
	s.run(60)
	s.run(60, allDown...)
	s.expect(webFails, "d2 resolved outage/service/web", "d2 open outage/service/web")
	s.failed, s.d1.cutOff = nil, false
	s.restart(s.d1)
	s.d1.deliver(s.now) // before it has any record of d2
	if len(s.d1.queue) > 0 {
		t.Errorf("it has queued %q", s.d1.queue[0].Text)
	}
}

func TestDirectorThatCannotEvaluateStillSendsStoredEnds(t *testing.T) {
	s := newSite(t)
	s.d2.sink = ""
	s.run(60, allDown...)
	s.d1.cutOff = true
	s.run(22)
	s.restart(s.d1)
	s.d1.cutOff, s.d1.stalled = false, true
	s.run(60)
	s.expect(webFails, webRecovers)
}

func TestKeyThatMayBeOpenIsNotReused(t *testing.T) {
	s := newSite(t)
	s.d2.sink, s.d1.doubtful = "", true
	s.run(60, allDown...)
	s.sent, s.d1.doubtful, s.d1.rejected = nil, false, true
	s.run(60)
	s.run(20, allDown...)
	s.d1.rejected = false
	s.run(60, allDown...)
	s.expect("d1 open outage/service/web/2")
}

func TestQueuedEndWaitsWhileItsProblemIsBack(t *testing.T) {
	s := newSite(t)
	s.d2.sink = ""
	s.run(60, allDown...)
	s.sent, s.d1.cutOff = nil, true
	s.run(22)
	s.run(20, allDown...)
	s.d1.cutOff = false
	s.run(600, allDown...)
	s.expect("d1 open outage/service/web/2")
	s.run(60)
	s.expect("d1 resolved outage/service/web/2", webRecovers)
}

// The queue of d1 represents an attempt that its recipient accepts just before the kill.
func TestBeginningBeforeAKillIsEnded(t *testing.T) {
	for _, active := range []string{"d1", ""} {
		s := newSite(t)
		s.active, s.d1.cutOff, s.d2.cutOff = active, true, true
		s.run(10, vipDown(webVIP))
		s.active, s.failed, s.d1.published, s.d2.cutOff = "d2", []string{"d1"}, nil, false
		s.run(120)
		s.sent, s.failed, s.d1.cutOff = nil, nil, false
		s.restart(s.d1)
		s.d1.receive(map[string]peer{"d2": {Incidents: *s.d2.published, alive: true}}, s.now)
		s.run(120)
		s.expect("d1 resolved outage/vip/10.0.0.100")
	}
}

func TestUnconfirmedBeginningOfAnIsolatedDirectorIsEnded(t *testing.T) {
	for name, fail := range map[string]func(s *site){
		"its attempts have ended": func(*site) {},
		"it restarts":             func(s *site) { s.restart(s.d2) },
		"an attempt outlasts the partition": func(s *site) {
			late := *s.d2.ledger.open()[0]
			late.Receipts = nil
			clear(s.d2.ledger.incidents)
			s.d2.courier.finished("pager", late, notify.Unconfirmed, s.now)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.isolated, s.d2.doubtful = map[string][]problem.Problem{"d2": {vipDown(webVIP)}}, true
			s.run(60)
			fail(s)
			s.sent, s.isolated, s.d2.doubtful = nil, nil, false
			s.run(600)
			s.expect("d2 resolved outage/vip/10.0.0.100")
			if n := len(s.d1.ledger.incidents) + len(s.d2.ledger.incidents); n > 0 {
				t.Errorf("%d incidents remain", n)
			}
		})
	}
}

func TestOnlyFurtherAttemptsAreRequeued(t *testing.T) {
	s := newSite(t)
	s.d2.sink, s.d1.doubtful = "", true
	s.run(20, allDown...)
	if len(s.sent) < 2 || s.sent[0].Requeued || !s.sent[1].Requeued {
		t.Errorf("got %+v", s.sent)
	}
}

func TestOnlyAnAcceptedBeginningConfirmsAnIncident(t *testing.T) {
	now := time.Now()
	for _, tc := range []struct {
		ended           time.Time
		tentative, want bool
	}{{time.Time{}, true, false}, {now, true, true}, {now, false, false}} {
		d := newDesk("d1", nil)
		d.courier.finished("a", incident{Key: "k", Ended: tc.ended, Tentative: tc.tentative}, notify.Accepted, now)
		if got := d.ledger.incidents["k"].Tentative; got != tc.want {
			t.Errorf("%+v: tentative: %t", tc, got)
		}
	}
}

// oneEvent is a queue with an event.
type oneEvent struct {
	Sinks
	event notify.Event
}

func (q *oneEvent) RetainIncidents(_ string, keep func(*notify.Event) bool) { keep(&q.event) }

func TestQueuedMessagesThatAreStillNeeded(t *testing.T) {
	now := time.Now()
	for name, in := range map[string]incident{
		"a beginning whose end is held": {Key: "k", Ended: now, Message: 2},
		"another director has delivered an end that this recipient lacks": {Key: "k", Ended: now.Add(-maxHeld), Message: 1,
			Delivered: []string{"a"}, Receipts: []receipt{{Sink: "a", Director: "d1", Open: true}}},
	} {
		d := newDesk("d1", &oneEvent{event: notify.Event{Key: "k", Mark: incident{Key: "k", Message: 1}}})
		d.restored, d.ledger.incidents["k"] = now, &in
		d.courier.beginnings = make(map[string][]receipt)
		if !d.courier.dropObsolete("a", now, d)[1] {
			t.Errorf("%s: dropped", name)
		}
	}
}
