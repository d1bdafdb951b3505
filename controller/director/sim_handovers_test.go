package director

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

// withLongLeases runs f in a cluster in which d1 is active, and expects that the VIP is not interrupted for longer than limit.
func withLongLeases(t *testing.T, voters []string, keys string, limit time.Duration, f func(w *world)) {
	simulate(t, func(w *world) {
		w.found(voters, "lease: 10s, "+keys, "default")
		w.must(w.promote("d1", ""))
		time.Sleep(6 * time.Second) // until all standbys have probed
		w.outage()
		f(w)
		time.Sleep(5 * time.Second)
		if outage := w.outage(); outage > limit {
			w.t.Errorf("the VIP was not served for %v", outage)
		}
	})
}

func TestStepDownRightAfterMaintenanceOfStandby(t *testing.T) {
	withLongLeases(t, firstVoters, "", 0, func(w *world) {
		w.must(w.director("d2").Maintenance.Enter(w.t.Context()))
		time.Sleep(sampleInterval)
		if w.director("d1").Roles.Handover(w.t.Context(), gossip.Handover{}) == nil {
			w.t.Error("d1 has stepped down without a successor")
		}
		w.director("d2").Maintenance.Set(false)
		time.Sleep(sampleInterval)
		w.must(w.director("d1").Maintenance.Enter(w.t.Context()))
	})
}

// The standby enters maintenance at the same moment, so the active director only learns of it after it has offered the group.
func TestMaintenanceOnAllDirectorsAtOnce(t *testing.T) {
	withLongLeases(t, firstVoters, "", time.Second, func(w *world) {
		d2 := w.director("d2")
		w.must(d2.Election.SetEligible(w.t.Context(), "default", false, "maintenance")) // which is not announced yet
		time.AfterFunc(sampleInterval, func() { d2.Maintenance.Set(true) })
		if w.director("d1").Maintenance.Enter(w.t.Context()) == nil {
			w.t.Error("the last director has entered maintenance")
		}
	})
}

func TestHandoverSkipsUnavailableDirector(t *testing.T) {
	for _, stopped := range []bool{false, true} {
		withLongLeases(t, threeDirectors, "", 0, func(w *world) {
			if stopped {
				w.shutDown("d2")
			} else {
				w.must(w.director("d2").Maintenance.Enter(w.t.Context()))
			}
			time.Sleep(3 * time.Second)
			w.must(w.director("d1").Maintenance.Enter(w.t.Context()))
		})
	}
}

func TestHandoverOfSeveralGroups(t *testing.T) {
	for _, mode := range []string{"lease", "priority"} {
		withLongLeases(t, firstVoters, "groups: [a, b, default, e], mode: "+mode+",", 0, func(w *world) {
			for _, name := range []string{"d1", "d2", "d1", "d2"} {
				w.must(w.director(name).Maintenance.Enter(w.t.Context()))
				w.director(name).Maintenance.Set(false)
				time.Sleep(3 * time.Second)
			}
		})
	}
}

// The third director has not learned of the first handover when it is offered the group.
func TestMaintenanceOfTwoDirectorsInTurn(t *testing.T) {
	withLongLeases(t, threeDirectors, "", 0, func(w *world) {
		for range 2 {
			w.must(w.director(w.holder()).Maintenance.Enter(w.t.Context()))
			time.Sleep(sampleInterval)
		}
	})
}
