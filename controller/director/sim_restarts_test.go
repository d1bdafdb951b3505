package director

import (
	"fmt"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

// eachRestartOrder runs f with several leases for each order in which voters can be restarted while d1 is active at first, and expects that
// the VIP is served throughout.
func eachRestartOrder(t *testing.T, f func(w *world, name string, lease time.Duration)) {
	for _, lease := range []time.Duration{400 * time.Millisecond, 3 * time.Second, 10 * time.Second} {
		for _, order := range [][]string{{"d2", "d1", "d2"}, {"w1", "d2", "d1"}, {"d2", "w1", "d1"}, {"d1", "w1", "d2"}} {
			t.Run(fmt.Sprint(lease, order), func(t *testing.T) {
				simulate(t, func(w *world) {
					w.found(firstVoters, fmt.Sprintf("lease: %v,", lease), "default")
					w.must(w.promote("d1", ""))
					time.Sleep(time.Second)
					w.outage()
					for _, name := range order {
						f(w, name, lease)
					}
					time.Sleep(2 * lease)
					if outage := w.outage(); outage > 2*sampleInterval {
						w.t.Errorf("the VIP was not served for %v", outage)
					}
				})
			})
		}
	}
}

// A voter that is back before its grant has expired votes at once, and not only after the next regular renewal.
func TestQuickRestartsInTurn(t *testing.T) {
	eachRestartOrder(t, func(w *world, name string, _ time.Duration) {
		w.shutDown(name)
		w.boot(name)
		time.Sleep(300 * time.Millisecond)
	})
}

// As with systemctl restart on one host after the other: the next voter stops as soon as the previous one is ready.
func TestRestartsInTurnWhenReady(t *testing.T) {
	for _, tenths := range []time.Duration{0, 7, 20} {
		t.Run(fmt.Sprintf("away for %d tenths of a lease", tenths), func(t *testing.T) {
			eachRestartOrder(t, func(w *world, name string, lease time.Duration) {
				w.shutDown(name)
				time.Sleep(lease * tenths / 10)
				w.boot(name)
				select {
				case <-w.host(name).ready:
				case <-time.After(lease + sampleInterval):
					w.t.Fatalf("%s is not ready after a lease", name)
				}
			})
		})
	}
}

// A voter that was away for longer grants nothing for a lease, so drover restart must not give the next one its turn before.
func TestCoordinatedRestartsInTurn(t *testing.T) {
	for _, slow := range []bool{false, true} {
		eachRestartOrder(t, func(w *world, name string, lease time.Duration) {
			w.until(2*lease, name+" has its turn", func() bool {
				turn, err := gossip.AwaitRestart(w.t.Context(), w.host(name).node, firstVoters)
				w.must(err)
				return len(turn.WaitsFor) == 0
			})
			if name == "w1" { // as the command ends an agent
				w.kill(name)
			}
			w.shutDown(name)
			if slow {
				time.Sleep(lease)
			}
			w.boot(name)
		})
	}
}

// A director that has just handed over takes the VIP back without a pause if its successor stops.
func TestSuccessorStopsAtOnce(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "lease: 10s,", "default")
		w.must(w.promote("d1", ""))
		w.must(w.promote("d2", ""))
		time.Sleep(sampleInterval)
		w.shutDown("d2")
		w.until(sampleInterval, "d1 serves", func() bool { return w.holder() == "d1" })
	})
}
