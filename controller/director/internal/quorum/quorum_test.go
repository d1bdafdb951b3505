package quorum

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/problem"
)

// Only a permission to serve without a majority that outlasts the restart of the last other voter allows that restart.
func TestPermissionMustOutlastRestart(t *testing.T) {
	now := lease.Now()
	for until, want := range map[time.Duration]bool{0: true, now + time.Second: true, now + time.Hour: false, election.Forever: false} {
		st := election.Status{Holder: "d1", Voters: election.VoterList{Old: "d1,d2,w1", New: "d1,d2,w1"}, AloneUntil: until}
		if got := needs(&st, "w1", map[string]string{"d2": election.NoResponse}); got != want {
			t.Errorf("with %s left, d1 needs w1: %t, want %t", until-now, got, want)
		}
	}
}

// A standby whose firewall drops the cluster port fails and returns every few seconds.
func TestFlappingVoterDoesNotRestartTheGracePeriod(t *testing.T) {
	for _, c := range []struct {
		pause  time.Duration
		failed bool
		want   int
	}{{5 * time.Second, true, 1}, {5 * time.Second, false, 0}, {time.Minute, true, 0}} {
		w, now := New(Options{}), time.Now()
		found := func() []problem.Problem { return []problem.Problem{problem.FailoverAtRisk.Newf("x")} }
		w.lasting(found(), false, now)
		now = now.Add(12 * time.Second)
		w.lasting(found(), false, now)
		w.lasting(nil, c.failed, now.Add(c.pause))
		if got := w.lasting(found(), false, now.Add(c.pause+time.Second)); len(got) != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
