//test:soak-cluster-race -seeds 6

package director

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/gossip"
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

// A director that has just started is sent all connections until it has them, but not forever.
func TestMustSendAll(t *testing.T) {
	withPeer(t, func(t *testing.T, d *Director, announce func(gossip.Director), leave func()) {
		own := &gossip.Conns{Active: 100}
		expect := func(want bool, when string) {
			t.Helper()
			if got := d.connections.mustSendAll(own, time.Now()); got != want {
				t.Errorf("%s: %t", when, got)
			}
		}
		expect(false, "no other director")
		backup := &gossip.SyncReport{Roles: []string{"backup"}}
		announce(gossip.Director{Conns: &gossip.Conns{}})
		expect(false, "it does not listen yet")
		announce(gossip.Director{Conns: &gossip.Conns{}, Sync: backup})
		expect(true, "it has come")
		expect(true, "it does not know them yet")
		announce(gossip.Director{Conns: &gossip.Conns{Active: 95}, Sync: backup})
		expect(false, "it knows them")
		announce(gossip.Director{Conns: &gossip.Conns{Active: 5}, Sync: backup})
		expect(true, "it has lost them")
		time.Sleep(resendWithin)
		expect(false, "it started some time ago")
		leave()
		expect(false, "it has gone")
		if len(d.connections.sent) != 0 { // after its return it counts as new
			t.Errorf("not removed: %v", d.connections.sent)
		}
	})
}

// Only a holder calls mustSendAll. After a takeover, its stale entries must not overwrite the table of the last holder.
func TestFirstTakeoverSendsNothing(t *testing.T) {
	withPeer(t, func(t *testing.T, d *Director, announce func(gossip.Director), _ func()) {
		conns := &gossip.Conns{Active: 100}
		announce(gossip.Director{Conns: conns, Sync: &gossip.SyncReport{Roles: []string{"backup"}}})
		time.Sleep(resendWithin)
		if d.connections.mustSendAll(conns, time.Now()) {
			t.Error("the last holder counts as a director that has just started")
		}
	})
}
