//test:soak-cluster-race -seeds 6

package director

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/notify"
)

func TestCaughtUp(t *testing.T) {
	conns := func(n uint64) *gossip.Conns { return &gossip.Conns{Active: n} }
	for _, tc := range []struct {
		own, active *gossip.Conns
		groups      []string
		want        bool
	}{
		{conns(0), conns(100), []string{"default"}, false},
		{nil, conns(100), []string{"default"}, false},
		{conns(89), conns(100), []string{"default"}, false},
		{conns(90), conns(100), []string{"default"}, true},
		{conns(0), conns(0), []string{"default"}, true},
		{conns(8), conns(9), []string{"default"}, false},
		{conns(200), conns(100), []string{"default"}, true},
		{conns(0), nil, []string{"default"}, true},
		{conns(0), conns(100), nil, true}, // not active
	} {
		if got := caughtUp(tc.own, map[string]gossip.Director{"d2": {Active: tc.groups, Conns: tc.active}, "d3": {}}); got != tc.want {
			t.Errorf("%+v of %+v, active for %v: %t", tc.own, tc.active, tc.groups, got)
		}
	}
}

// Preemption waits for the connections of the active director, but not forever.
func TestDelayPreemption(t *testing.T) {
	withPeer(t, func(t *testing.T, d *Director, announce func(gossip.Director), _ func()) {
		announce(gossip.Director{Active: []string{"default"}, Conns: &gossip.Conns{Active: 100}})
		d.Settings.PreemptDelay = -1
		d.connections.delayPreemption(t.Context(), nil, false)
		if d.connections.held {
			t.Error("held without preemption")
		}
		d.Settings.PreemptDelay = 0
		d.connections.delayPreemption(t.Context(), &gossip.Conns{}, false)
		if !d.connections.held {
			t.Error("not held")
		}
		d.connections.delayPreemption(t.Context(), &gossip.Conns{Active: 50}, true)
		if d.connections.held {
			t.Error("a complete standby waits for the handshakes that the holder counts")
		}
		d.connections.delayPreemption(t.Context(), &gossip.Conns{Active: 95}, false)
		if d.connections.held {
			t.Error("held after catching up")
		}
		d.connections.delayPreemption(t.Context(), nil, false)
		time.Sleep(maxSyncWait)
		d.connections.delayPreemption(t.Context(), nil, false)
		if d.connections.held {
			t.Error("held forever")
		}
	})
}

// The announcement of the active director can arrive after the election has learned of it.
func TestPreemptionAwaitsTheFirstAnnouncement(t *testing.T) {
	withPeer(t, func(t *testing.T, d *Director, announce func(gossip.Director), _ func()) {
		d.Settings.PreemptDelay = 0
		d.connections.events = func(e notify.Event) { t.Errorf("an event although no director is known to have connections: %+v", e) }
		expect := func(when string, compared, want bool) {
			t.Helper()
			d.connections.delayPreemption(t.Context(), &gossip.Conns{}, compared)
			if d.connections.held != want {
				t.Errorf("%s: held is %t", when, d.connections.held)
			}
		}
		expect("without announcements", false, true)
		expect("with a complete table", true, false)
		announce(gossip.Director{Conns: &gossip.Conns{}})
		expect("with the announcement of a standby", false, true)
		announce(gossip.Director{Active: []string{"default"}, Conns: &gossip.Conns{}})
		expect("next to an active director without connections", false, false)
		announce(gossip.Director{})
		time.Sleep(maxSyncWait)
		expect("after the longest wait", false, false)
	})
}
