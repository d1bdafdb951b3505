package agent

import (
	"maps"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/internal/host/flowset"
	"github.com/drover-lb/drover/realserver/listening"
)

const (
	// translationInterval is how often the connection tracking is searched while a service has no listener.
	translationInterval = time.Second
	// The interval grows up to maxTranslationInterval, so that searches take 1/translationShare of the time.
	maxTranslationInterval = 10 * time.Second
	translationShare       = 200
	// translationGrace is how long a service that was recently reached through destination NAT may lack both a listener and new flows.
	translationGrace = 3 * time.Second
)

// listenerTracker finds services that have lost their listener. It excludes those that still get new flows through destination NAT, as the
// sockets of this host say nothing about them.
type listenerTracker struct {
	listening.Tracker
	translations func([]netip.Addr, func(listening.Translated)) error
	searched     time.Time
	cost         time.Duration // of that search
	changed      time.Time     // when a listener was last lost or found
	lost         map[listening.Service]lostListener
	down         map[listening.Service]string
}

// lostListener is the moment when a service lost its listener.
type lostListener struct {
	when    time.Time
	clients flowset.Set // of its translated flows, which remain for minutes after a container has stopped
}

// step is like [listening.Tracker.Step]. own is the address of this host, which checks may use instead of the VIP.
func (t *listenerTracker) step(services []listening.Service, listeners []listening.Listener,
	own netip.Addr) (map[listening.Service]string, bool) {
	if len(t.down) == 0 && t.Unchanged(services, listeners) {
		return nil, false
	}
	now := time.Now()
	down, changed := t.Step(services, listeners)
	if changed {
		t.changed = now
	}
	// The kernel visits every tracked connection, so searches of a large table become rarer while a service stays down.
	pause := max(translationInterval, min(translationShare*t.cost, now.Sub(t.changed)/4, maxTranslationInterval))
	if changed || len(down) > 0 && now.Sub(t.searched) >= pause {
		t.search(down, own, now)
		t.cost = time.Since(now)
		down, _ = t.Step(services, listeners)
	}
	down = maps.Clone(down)
	maps.DeleteFunc(down, func(s listening.Service, _ string) bool {
		return len(t.lost[s].clients) > 0 && now.Sub(t.lost[s].when) < translationGrace
	})
	changed = !maps.Equal(down, t.down)
	t.down = down
	return down, changed
}

// search forgets the services that have had a new translated flow since they lost their listener.
func (t *listenerTracker) search(down map[listening.Service]string, own netip.Addr, now time.Time) {
	before := t.lost
	t.lost, t.searched = make(map[listening.Service]lostListener), now
	if len(down) == 0 {
		return
	}
	addrs := []netip.Addr{own}
	for s := range down {
		addrs = append(addrs, s.At.Addr())
		lost, known := before[s]
		if !known {
			lost = lostListener{when: now, clients: flowset.Set{}}
		}
		t.lost[s] = lost
	}
	_ = t.translations(addrs, func(f listening.Translated) { // without them, the sockets are the only evidence
		for s, lost := range t.lost {
			if f.Protocol != s.Protocol || f.Local != s.At && f.Local != netip.AddrPortFrom(own, s.At.Port()) {
				continue
			}
			if _, known := before[s]; !known {
				lost.clients.Add(f.Client, s.At)
			} else if !f.Unanswered && !lost.clients.Has(f.Client, s.At) {
				t.Forget(s)
				delete(t.lost, s)
			}
		}
	})
}
