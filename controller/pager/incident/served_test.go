package incident

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

// isolateStandby lets d2 page for a vacancy through a sink of its own, while d1 has another sink, and some nodes are paused.
func isolateStandby(t *testing.T, paused ...string) *site {
	t.Helper()
	s := newSite(t)
	s.d2.sink, s.since = "local", s.now.Add(-time.Hour)
	s.run(10)
	s.isolated, s.failed = map[string][]problem.Problem{"d2": {vipDown(webVIP)}}, paused
	s.run(60)
	s.expect("d2 open outage/vip/10.0.0.100")
	s.isolated, s.failed = nil, nil
	return s
}

func TestVacancyThatOnlyAStandbyHasSeenPagesNoOtherSink(t *testing.T) {
	s := isolateStandby(t)
	s.run(10)
	s.expect() // an earlier end would let d2 open it again, if that has not caught up yet
	s.run(120)
	s.expectText("had no contact with an active one", "d2 resolved outage/vip/10.0.0.100")
	s.run(60, vipDown(webVIP))
	s.expect("d1 open outage/vip/10.0.0.100")
}

// On a large site, evaluations are up to a minute apart.
func TestVacancyWaitsForTheNextEvaluationUnlessThatFails(t *testing.T) {
	s := isolateStandby(t, "d1")
	s.d1.receive(map[string]peer{"d2": {Incidents: *s.d2.published, alive: true}}, s.now)
	s.d1.deliver(s.now)
	s.d1.deliver(s.now.Add(time.Minute))
	before := len(s.d1.queue)
	s.d1.stall()
	s.d1.deliver(s.now.Add(time.Minute))
	if before != 0 || len(s.d1.queue) != 1 {
		t.Errorf("%d messages are queued before the failure, and %d after it", before, len(s.d1.queue))
	}
}

func TestVacancyWhileTheActiveDirectorWasPausedPagesAllSinks(t *testing.T) {
	for _, lag := range []time.Duration{0, 30 * time.Second, -30 * time.Second} { // of the clock of d2
		s := isolateStandby(t, "d1")
		in := s.d2.ledger.open()[0]
		s.since, in.Opened = s.now, in.Opened.Add(-lag)
		s.run(120)
		s.expect("d1 open outage/vip/10.0.0.100", "d1 resolved outage/vip/10.0.0.100", "d2 resolved outage/vip/10.0.0.100")
	}
}

func TestIncidentsThatServedVIPsDisprove(t *testing.T) {
	vacancy := []watch{{Code: problem.VIPDown.Code}, {Code: problem.NoActive.Code}}
	for name, c := range map[string]struct {
		change func(s *Site, in *incident)
		want   bool
	}{
		"all VIPs were served":    {func(*Site, *incident) {}, true},
		"a VIP is not served":     {func(s *Site, _ *incident) { s.Problems = with(nil, vipDown(webVIP)) }, false},
		"the director starts":     {func(s *Site, _ *incident) { s.Starting = true }, false},
		"an election has been":    {func(s *Site, _ *incident) { s.Cluster.Groups[0].ActiveSince = s.Time }, false},
		"it is older":             {func(_ *Site, in *incident) { in.Opened = in.Opened.Add(-time.Hour) }, false},
		"the sender has begun it": {func(_ *Site, in *incident) { in.Author = "d1" }, false},
		"it has ended":            {func(_ *Site, in *incident) { in.Problems = nil }, false},
		"it has another problem":  {func(_ *Site, in *incident) { in.Problems = append(vacancy, watch{Code: problem.PortDown.Code}) }, false},
	} {
		s := newSite(t)
		in := &incident{Author: "d2", Opened: s.now.Add(time.Second), Problems: vacancy}
		evaluation := &Site{Time: s.now.Add(time.Minute), Cluster: s.cluster("d1"), Problems: with(nil, certificate)}
		c.change(evaluation, in)
		served := servedSince{s.now}
		served.observe(evaluation)
		if got := served.disproves(in, "d1"); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// Otherwise its director would queue the beginning again, and no longer doubt it.
func TestRetractEndsAVacancyThatALocalSinkHasAccepted(t *testing.T) {
	s := isolateStandby(t)
	queued := *s.d2.ledger.open()[0]
	queued.Tentative = true
	retracted := Retract(&notify.Event{Key: queued.Key, State: notify.Open, Mark: mark{incident: queued, pager: &Pager{desk: s.d2.desk}}})
	if open := s.d2.ledger.open(); !retracted || len(open) > 0 {
		t.Errorf("got %t, and %d open incidents", retracted, len(open))
	}
}
