package incident

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/drover-lb/drover/cmd/internal/api"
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
	s.expect("d2 resolved host/mx1")
}

func TestFailoverRepeatsOpenIncidentsAndRecentEnds(t *testing.T) {
	s := newSite(t)
	s.run(60, down("mx2"))
	s.run(600)
	s.run(60, with(allDown, certificate)...)
	s.run(60, allDown...)
	s.sent, s.active, s.failed = nil, "d2", []string{"d1"}
	s.run(20, with(allDown, s.failover("d1"))...)
	s.expect("d2 open outage/service/web", "d2 resolved certificate/a.pem", "d2 open host/d1")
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
	s.isolated, s.active = map[string][]api.Problem{"d1": nil}, "d2"
	late := *s.d1.ledger.open()[0]
	s.run(60)
	s.d1.cutOff = false
	s.d1.courier.accepted("pager", late, s.now)
	s.isolated = nil
	s.run(40)
	s.expect("d2 open certificate/a.pem", "d2 resolved certificate/a.pem", "d1 resolved certificate/a.pem")
}

func TestIsolatedDirectorOnlyReportsThat(t *testing.T) {
	s := newSite(t)
	s.run(60, certificate)
	s.isolated = map[string][]api.Problem{"d2": {vipDown(webVIP), noSpareVote, down("web2")}}
	s.run(10, certificate)
	s.isolated["d2"] = with(allDown, s.isolated["d2"]...)
	s.run(60, certificate)
	s.isolated = nil
	s.run(60, certificate)
	s.expect("d1 open certificate/a.pem", "d2 open outage/vip/10.0.0.100", "d1 resolved outage/vip/10.0.0.100")
}

// Its queue drops the message, because another director has served.
func TestViewOfADirectorThatWasCutOffDoesNotSpread(t *testing.T) {
	s := newSite(t)
	s.isolated, s.d2.cutOff = map[string][]api.Problem{"d2": {vipDown(webVIP)}}, true
	s.run(60)
	s.isolated = nil
	s.run(60)
	s.expect()
	if len(s.d2.queue) != 1 || Doubtful(&s.d2.queue[0]).IsZero() || len(s.d2.ledger.open()) > 0 {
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
		var problems []api.Problem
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
