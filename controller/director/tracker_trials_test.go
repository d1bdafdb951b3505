package director

import (
	"net/http"
	"os/user"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/tracker"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

func awaitFailedTrial(t *testing.T, e *Eligibility) {
	t.Helper()
	polltest.Until(t, "the trial has failed", func() bool {
		list := e.configured.TrialProblems("d1")
		return len(list) == 1 && list[0].Severity == problem.Degraded
	})
}

func TestAddedTrackerCountsOnceItHasPassed(t *testing.T) {
	for _, c := range []struct {
		name string
		pass func(e *Eligibility, added *clusterconf.Tracker, status *atomic.Int32)
	}{
		{"here", func(e *Eligibility, _ *clusterconf.Tracker, status *atomic.Int32) {
			status.Store(http.StatusOK)
			polltest.Until(t, "the tracker counts", func() bool { return len(e.configured.States()) == 1 })
			status.Store(http.StatusNotFound)
		}},
		{"on another director", func(e *Eligibility, added *clusterconf.Tracker, _ *atomic.Int32) {
			e.configured.SetProven(map[string]gossip.Trackers{"d2": {List: []gossip.Tracker{{Proven: tracker.Digest(added)}}}})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			added, status := httpTracker(t, "added")
			status.Store(http.StatusNotFound)
			e := eligibilityWith(new(eventRecorder))
			runtest.Start(t, e.run)
			e.configured.Replace([]clusterconf.Tracker{added})
			awaitFailedTrial(t, e)
			e.configured.SetProven(map[string]gossip.Trackers{"d2": {List: []gossip.Tracker{{Name: "added", Proven: "another version"}}}})
			if why := e.why("primary"); why != "" {
				t.Errorf("on trial: %s", why)
			}
			c.pass(e, &added, status)
			polltest.Until(t, "the failure counts", func() bool { return e.why("primary") != "" })
			e.configured.Replace(nil)
			if why := e.why("primary"); why != "" {
				t.Errorf("after its removal: %s", why)
			}
		})
	}
}

func TestReplicaStaysIneligibleDuringATrial(t *testing.T) {
	for _, name := range []string{"primary", "renamed"} {
		t.Run(name, func(t *testing.T) {
			old, oldStatus := httpTracker(t, "primary")
			changed, status := httpTracker(t, name)
			oldStatus.Store(http.StatusServiceUnavailable)
			status.Store(http.StatusServiceUnavailable)
			e := eligibilityWith(new(eventRecorder), old)
			runtest.Start(t, e.run)
			e.configured.Replace([]clusterconf.Tracker{changed})
			awaitFailedTrial(t, e)
			if e.why("primary") == "" {
				t.Error("eligible during the trial")
			}
			status.Store(http.StatusOK)
			polltest.Until(t, "only the new tracker counts", func() bool { return e.why("primary") == "" })
		})
	}
}

func TestTrackersThatSelectARole(t *testing.T) {
	const yes, no = http.StatusOK, http.StatusServiceUnavailable
	for _, c := range []struct {
		name     string
		statuses []int // of one program; 0: it has stopped
		want     gossip.Code
	}{
		{"a replica", []int{no}, gossip.OtherRole},
		{"no reply", []int{0}, gossip.HostFault},
		{"the second of two roles", []int{no, yes}, gossip.OtherRole},
		{"none of two roles", []int{no, no}, gossip.HostFault},
	} {
		t.Run(c.name, func(t *testing.T) {
			var list []clusterconf.Tracker
			for i, status := range c.statuses {
				s := clusterconf.Tracker{Name: string(rune('a' + i)), Groups: []string{[]string{"primary", "replica"}[i]}, SelectsRole: true,
					Command: []string{"/bin/sh", "-c", map[int]string{yes: "exit 0", no: "exit 1", 0: "kill -9 $$"}[status]}, User: currentUser(t),
					Every: time.Hour, Timeout: time.Minute}
				list = append(list, s)
			}
			e := eligibilityWith(new(eventRecorder), list...)
			runtest.Start(t, e.run)
			polltest.Until(t, "all trackers have a result", func() bool {
				return !slices.ContainsFunc(e.configured.States(), func(x gossip.Tracker) bool { return x.State == gossip.TrackerPending })
			})
			if got := e.facts(time.Now()).ineligibility("primary"); got.Code != c.want {
				t.Errorf("got %+v, want %s", got, c.want)
			}
		})
	}
}

func TestTrackerOfTheActiveDirector(t *testing.T) {
	program, status := httpTracker(t, "program")
	program.ActiveOnly, program.StartTime = true, time.Hour
	status.Store(http.StatusServiceUnavailable)
	var epoch atomic.Uint64
	o := eligibilityWith(new(eventRecorder), program).o
	o.Activation = func(string) uint64 { return epoch.Load() }
	e := newEligibility(o)
	runtest.Start(t, e.run)
	await := func(phase gossip.TrackerPhase, eligible bool) {
		t.Helper()
		polltest.Until(t, "the phase is "+string(phase), func() bool {
			return e.configured.States()[0].Phase == phase && (e.why("primary") == "") == eligible
		})
	}
	await(gossip.TrackerIdle, true)
	epoch.Store(1)
	await(gossip.TrackerStarting, true)
	status.Store(http.StatusOK)
	await("", true)
	epoch.Store(0) // a planned handover
	status.Store(http.StatusServiceUnavailable)
	await(gossip.TrackerIdle, true)

	status.Store(http.StatusOK)
	epoch.Store(2)
	await("", true)
	status.Store(http.StatusServiceUnavailable) // a crash
	await("", false)
}

func currentUser(t *testing.T) string {
	u, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	return u.Username
}
