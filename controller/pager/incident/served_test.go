package incident

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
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
	s.run(120)
	s.expectText("had no contact with an active one", "d2 resolved outage/vip/10.0.0.100")
	s.run(60, vipDown(webVIP))
	s.expect("d1 open outage/vip/10.0.0.100")
}

func TestVacancyWhileTheActiveDirectorWasPausedPagesAllSinks(t *testing.T) {
	s := isolateStandby(t, "d1")
	s.since = s.now
	s.run(120)
	s.expect("d1 open outage/vip/10.0.0.100", "d1 resolved outage/vip/10.0.0.100", "d2 resolved outage/vip/10.0.0.100")
}

func TestOwnOutageIsNotDismissed(t *testing.T) {
	s := newSite(t)
	s.since = s.now.Add(-time.Hour)
	s.run(60, vipDown(webVIP))
	s.run(10)
	s.expect("d1 open outage/vip/10.0.0.100")
}

func TestIncidentsThatAServedPeriodDisproves(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	vacancy, both := []watch{{Code: problem.VIPDown.Code}, {Code: problem.NoActive.Code}}, []time.Time{at(10), at(5)}
	for name, c := range map[string]struct {
		activeSince []time.Time
		present     []problem.Problem
		opened      time.Time
		watches     []watch
		want        bool
	}{
		"all groups were active":     {both, []problem.Problem{certificate}, at(15), vacancy, true},
		"one became active later":    {both, nil, at(7), vacancy, false},
		"it is newer than the view":  {both, nil, at(25), vacancy, false},
		"one has no active director": {[]time.Time{at(10), {}}, nil, at(15), vacancy, false},
		"there is no group":          {nil, nil, at(15), vacancy, false},
		"a VIP is not served":        {both, []problem.Problem{vipDown(webVIP)}, at(15), vacancy, false},
		"it has another problem":     {both, nil, at(15), append(vacancy, watch{Code: problem.ServiceDown.Code}), false},
	} {
		s := &Site{Time: at(20), Cluster: new(api.Cluster), Problems: c.present}
		for _, since := range c.activeSince {
			s.Cluster.Groups = append(s.Cluster.Groups, api.Group{ActiveSince: since})
		}
		if got := servedPeriodOf(s).disproves(&incident{Opened: c.opened, Problems: c.watches}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
