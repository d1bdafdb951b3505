package director

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/split"
	"github.com/drover-lb/drover/internal/wakeup"
)

// simLAN carries ARP between directors, regardless of partitions. The zero value carries nothing.
type simLAN struct {
	up    atomic.Bool
	proxy atomic.Pointer[frame.MAC] // with which the network answers all requests
}

func simMAC(name string) frame.MAC { return frame.MAC{2, 0, 0, 0, name[0], name[1]} }

// announce delivers an announcement of the VIP, if a running director holds it.
func (w *world) announce(from string) {
	if holders, _ := w.holders(); !w.lan.up.Load() || !slices.Contains(holders, from) || w.director(from) == nil {
		return
	}
	for _, name := range w.names() {
		if d := w.director(name); name != from && d != nil {
			d.vips.arbiter.Observe(arp.Claim{Interface: "eth0", Addr: simVIP}, simMAC(from), frame.Announced)
			d.vips.conflict(arp.Conflict{Interface: "eth0", Addr: simVIP, MAC: simMAC(from), Kind: frame.Announced})
		}
	}
}

func (w *world) peerProberOf(self string) split.Prober {
	return func(_ context.Context, c arp.Claim, window time.Duration, accept func(frame.MAC) bool) error {
		if mac := w.lan.proxy.Load(); mac != nil && accept(*mac) {
			return nil
		}
		holders, _ := w.holdersOf(c.Addr)
		for _, name := range w.names() {
			if name != self && w.lan.up.Load() && (slices.Contains(holders, name) || simAddress(name).Addr() == c.Addr) && accept(simMAC(name)) {
				return nil
			}
		}
		time.Sleep(window)
		return nil
	}
}

// simulatePair runs f with each of two directors as the holder, with default settings.
func simulatePair(t *testing.T, lan bool, f func(w *world, holder, standby string)) {
	for holder, standby := range map[string]string{"d1": "d2", "d2": "d1"} {
		simulate(t, func(w *world) {
			ctx, cancel := context.WithCancel(w.t.Context())
			defer cancel()
			w.lan.up.Store(lan)
			w.found([]string{"d1", "d2"}, "mode: priority,", "default")
			w.must(w.promote(holder, ""))
			w.all.Go(func() {
				for wakeup.Sleep(ctx, 5*time.Second) {
					w.announce(holder)
					w.announce(standby)
				}
			})
			time.Sleep(7 * time.Second)
			w.outage()
			f(w, holder, standby)
		})
	}
}

// countHooks returns how often a role hook of a running director has had to run since the call.
func (w *world) countHooks(name string) *atomic.Int32 {
	d, runs := w.director(name), new(atomic.Int32)
	last, _ := d.RoleWatch.Await(w.t.Context(), "default", func(RoleState) bool { return true })
	go func() {
		for ok := true; ok; runs.Add(1) {
			last, ok = d.RoleWatch.Await(w.t.Context(), "default", func(s RoleState) bool {
				return s.Active != last.Active || s.Epoch != last.Epoch || s.Splits != last.Splits || s.Repairs != last.Repairs
			})
		}
	}()
	return runs
}

func TestPairBehindFirewallHasOneHolder(t *testing.T) {
	simulatePair(t, true, func(w *world, holder, standby string) {
		hooks := w.countHooks(holder)
		w.isolateAll()
		time.Sleep(3 * time.Minute)
		w.expect(fmt.Sprint(w.promote(standby, "")), "cluster port")
		w.lan.up.Store(false) // a pause of the holder's machine
		time.Sleep(2 * time.Second)
		w.lan.up.Store(true)
		w.powerOff(standby)
		w.boot(standby)
		time.Sleep(20 * time.Second)
		w.expectHolder(holder, 0)
		if hooks.Load() > 0 {
			w.t.Errorf("%d hooks have run", hooks.Load())
		}
		w.kill(holder)
		w.until(spec.DefaultVIPLifetime+time.Second, "the takeover", func() bool { return w.holder() == standby })
	})
}

func TestPairReplacesKilledHolder(t *testing.T) {
	simulatePair(t, true, func(w *world, holder, standby string) {
		w.kill(holder)
		time.Sleep(spec.DefaultVIPLifetime + time.Second)
		w.expectHolder(standby, time.Second)
	})
}

// Clouds answer ARP in the name of a dead host, and deliver no announcements. A switch with a cache does deliver them.
func TestPairDistrustsAnswersOfTheNetwork(t *testing.T) {
	for lan, limit := range map[bool]time.Duration{false: 3200 * time.Millisecond, true: 3 * time.Minute} {
		simulatePair(t, lan, func(w *world, holder, standby string) {
			w.lan.proxy.Store(new(simMAC(holder)))
			w.powerOff(holder)
			time.Sleep(limit + 20*time.Second)
			w.expectHolder(standby, limit)
		})
	}
}

func TestOneOfTwoHoldersConcedes(t *testing.T) {
	simulatePair(t, true, func(w *world, _, _ string) {
		w.allowSplitBrain()
		w.isolateAll()
		w.lan.up.Store(false)
		time.Sleep(20 * time.Second)
		hooks := w.countHooks("d1")
		w.lan.up.Store(true)
		w.until(6*time.Second, "d2 concedes", func() bool { return w.holder() == "d1" })
		time.Sleep(30 * time.Second)
		w.expectHolder("d1", 0)
		if hooks.Load() != 1 {
			w.t.Errorf("the winner has run %d hooks", hooks.Load())
		}
	})
}

func TestForcedTakeoverInPair(t *testing.T) {
	simulatePair(t, true, func(w *world, _, standby string) {
		w.allowSplitBrain()
		w.isolateAll()
		time.Sleep(10 * time.Second)
		w.must(w.director(standby).Roles.Handover(w.t.Context(), gossip.Handover{To: standby, Force: true}))
		time.Sleep(20 * time.Second)
		w.expectHolder(standby, 0)
	})
}

func TestHookFollowsWinner(t *testing.T) {
	for name, test := range map[string]struct {
		split bool
		end   func(*world, string)
		want  int32
	}{
		"repair":            {true, func(*world, string) {}, 1},
		"stop in a split":   {true, (*world).shutDown, 1},
		"reboot in a split": {true, (*world).powerOff, 1},
		"stop":              {false, (*world).shutDown, 0},
		"reboot":            {false, (*world).powerOff, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulatePair(t, false, func(w *world, holder, standby string) {
				w.allowSplitBrain()
				hooks := w.countHooks(holder)
				if test.split {
					w.isolateAll()
				}
				time.Sleep(7 * time.Second)
				test.end(w, standby)
				w.heal()
				time.Sleep(15 * time.Second)
				w.boot(standby)
				time.Sleep(15 * time.Second)
				w.expectHolder(holder, 0)
				if hooks.Load() != test.want {
					w.t.Errorf("%s has run %d hooks, want %d", holder, hooks.Load(), test.want)
				}
			})
		})
	}
}
