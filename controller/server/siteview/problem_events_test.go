package siteview

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

// pagedSite passes verdicts to a watch, on its own clock.
type pagedSite struct {
	watch   verdictWatch
	now     time.Time
	log     *events.Log
	lasting []problem.Problem
	standby bool
	stops   plannedwork.Stops
	sent    []notify.Event
}

// newPagedSite returns a site whose lasting problems have been reported.
func newPagedSite(lasting ...problem.Problem) *pagedSite {
	s := &pagedSite{watch: verdictWatch{reported: admin.Healthy}, now: time.Now(), lasting: lasting,
		log: events.NewLog(slog.New(slog.DiscardHandler))}
	s.run(60)
	s.sent = nil
	return s
}

func (s *pagedSite) run(seconds int, problems ...problem.Problem) {
	c, v := &api.Cluster{Node: "d1"}, &admin.Verdict{State: admin.Healthy, Problems: slices.Concat(s.lasting, problems)}
	if problem.Sort(v.Problems); len(v.Problems) > 0 {
		v.State = string(v.Problems[0].Severity)
	}
	for end := s.now.Add(time.Duration(seconds) * time.Second); s.now.Before(end); s.now = s.now.Add(verdictInterval) {
		work := plannedwork.Work{Stops: &s.stops, Cluster: c, Now: s.now}
		e := evaluation{verdict: v, time: s.now, sends: !s.standby, planned: work.Explains,
			hasEvent: func(p *problem.Problem) bool { return hasOwnEvent(p, c, s.log) }}
		if changed := s.watch.step(&e); changed != nil && e.sends {
			s.sent = append(s.sent, changed.events(v, c)...)
		}
	}
}

// expect compares the levels of the messages since the last call, and a part of the last one.
func (s *pagedSite) expect(t *testing.T, levels, text string) {
	t.Helper()
	var got []string
	last := ""
	for _, e := range s.sent {
		got, last = append(got, notify.LevelWord(e.Level)), e.Text
	}
	if strings.Join(got, " ") != levels || !strings.Contains(last, text) || len(last) > notify.MaxText {
		t.Errorf("got %v, the last with %q; want [%s] with %q", got, last, levels, text)
	}
	s.sent = nil
}

func poolProblem(name string, severity problem.Severity) problem.Problem {
	return problem.PoolDown.New(problem.Details{Pool: name, Text: name, Severity: severity})
}

func TestEveryCodePagesOnceWhileAnotherProblemLasts(t *testing.T) {
	// The parts that find these send the one warning.
	own := strings.Fields("access check_unproven hook_failed router_down routing tracker_fails without_majority")
	for _, k := range problem.Kinds() {
		if k.Severity == problem.Notice || k == problem.Handover {
			continue
		}
		for severity, level := range map[problem.Severity]string{problem.Degraded: "warn", problem.Critical: "error"} {
			t.Run(k.Code+"/"+level, func(t *testing.T) {
				s := newPagedSite(poolProblem("staging", severity))
				s.run(600, k.New(problem.Details{Severity: severity, Node: "edge1", Text: "second"}))
				if slices.Contains(own, k.Code) {
					s.expect(t, "", "")
				} else {
					s.expect(t, level, "second")
				}
				s.run(600)
				s.expect(t, "info", "resolved: second")
			})
		}
	}
}

func TestProblemGetsWorse(t *testing.T) {
	s := newPagedSite(poolProblem("staging", problem.Critical))
	s.run(10, poolProblem("shop", problem.Degraded))
	s.run(10, poolProblem("shop", problem.Critical))
	s.expect(t, "warn error", "(shop)")
	s = newPagedSite(problem.Warning.Newf("one file"))
	s.run(10, problem.Warning.Newf("another file"))
	s.expect(t, "warn", "(another file)")
}

func TestFlappingEndsWithTheFinalState(t *testing.T) {
	s, shop := newPagedSite(), poolProblem("shop", problem.Critical)
	for range 100 {
		s.run(20)
		s.run(20, shop)
	}
	s.expect(t, "error info error info error", "shop")
	s.run(4, poolProblem("blog", problem.Critical))
	s.expect(t, "error", "blog")
	s.run(70)
	s.expect(t, "info info", "the site is healthy; resolved: shop")
}

func TestThousandServersPageOnce(t *testing.T) {
	for _, kind := range []*problem.Kind{problem.ServerDown, problem.PoolImpaired} {
		for _, perEvaluation := range []int{1000, 200, 25} {
			s := newPagedSite()
			var down []problem.Problem
			for i := range 1000 {
				name := fmt.Sprint("web", i)
				s.log.Health(health.Event{Service: "web", Server: name, State: "down", Bad: true},
					func(string, string) (expected, known bool) { return false, true })
				down = append(down, kind.New(problem.Details{Service: "web", Server: name, Text: name}))
				if len(down)%perEvaluation == 0 {
					s.run(2, down...)
				}
			}
			s.run(60, down...)
			s.sent = slices.DeleteFunc(s.sent, func(e notify.Event) bool { return e.Level < slog.LevelWarn })
			s.expect(t, "warn", "web0")
		}
	}
}

func TestRoutineWorkDoesNotPageADegradedSite(t *testing.T) {
	s := newPagedSite(poolProblem("staging", problem.Degraded))
	for _, node := range []string{"d1", "d2", "d3"} {
		s.run(10, problem.StandbyUnavailable.New(problem.Details{Node: node}), problem.QuorumAtRisk.Newf("2 of 3"), problem.Handover.Newf("x"))
		s.run(2)
	}
	s.expect(t, "", "")
	s.run(600, problem.NoRedundancy.New(problem.Details{Service: "web", Subject: problem.ByDrain, Text: "drained"}))
	s.expect(t, "info", "drained")
}

func TestProblemDuringAHandoverIsNotLost(t *testing.T) {
	s, shop := newPagedSite(poolProblem("staging", problem.Critical)), poolProblem("shop", problem.Critical)
	s.standby = true
	s.run(4, shop)
	s.standby = false
	s.watch.repeatUnsent(s.now.Add(-2 * verdictInterval))
	s.run(60, shop)
	s.expect(t, "error", "(shop)")
}

func TestOnlyUnplannedTakeoversWarn(t *testing.T) {
	for _, row := range []struct {
		mode, state   string
		planned, want bool
	}{
		{"lease", "alive", false, true}, {"lease", "alive", true, false}, {"lease", "left", false, false},
		{"priority", "alive", false, false}, {"priority", "failed", false, true},
	} {
		moves := takeovers{holders: map[string]string{}, planned: func(string) bool { return row.planned }}
		var got []notify.Event
		for _, active := range []string{"", "d2", "d1", "", "d2", "d2"} {
			c := api.Cluster{Node: "d2", Mode: row.mode, Members: []api.Member{{Name: "d1", State: row.state}},
				Groups: []api.Group{{Name: "a", Active: active}, {Name: "b", Active: active}}}
			got = append(got, moves.events(&c, &admin.Verdict{Problems: problem.PoolDown.Each("shop")}, time.Now())...)
		}
		if len(got) > 1 || (len(got) == 1) != row.want || row.want && !strings.HasSuffix(got[0].Text, "open problems: shop") {
			t.Errorf("%+v: %+v", row, got)
		}
	}
}

func TestAnnouncedStopOnlyWarnsAfterFiveMinutes(t *testing.T) {
	down := problem.StandbyUnavailable.New(problem.Details{Node: "d2", Text: "d2 is stopped"})
	for away, levels := range map[int]string{290: "info info", 310: "info warn info"} {
		s := newPagedSite()
		s.stops.Observe([]plannedwork.Node{{Member: cluster.Member{Name: "d2", State: cluster.Left, Since: s.now}}}, s.now)
		s.run(away, down)
		s.run(60)
		s.expect(t, levels, "the site is healthy; resolved: d2 is stopped")
	}
}

func TestFailureDuringPlannedWorkWarns(t *testing.T) {
	s, drained := newPagedSite(), problem.NoRedundancy.New(problem.Details{Service: "web", Subject: problem.ByDrain, Text: "drained"})
	s.run(60, drained)
	s.run(10, drained, poolProblem("shop", problem.Degraded))
	s.run(10, drained, poolProblem("shop", problem.Critical))
	s.expect(t, "info warn error", "(shop)")
}
