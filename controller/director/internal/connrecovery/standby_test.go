package connrecovery

import (
	"cmp"
	"context"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/internal/wakeup"
)

// listsSlowly makes each listing of a director take that many seconds, with one entry in each.
func (d *director) listsSlowly(seconds int) {
	d.set(func() {
		d.listing = func(ctx context.Context, visit func([]conntable.Entry) error) (err error) {
			for i := 0; i < seconds && err == nil && wakeup.Sleep(ctx, time.Second); i++ {
				err = visit(d.entries)
			}
			return cmp.Or(err, ctx.Err())
		}
	})
}

// holder starts an active director with a million connections, whose listing takes that many seconds.
func (s *site) holder(seconds int, withoutAgent uint64) *director {
	d := s.director("d1")
	d.listsSlowly(seconds)
	d.SetRole("default", true, 1)
	d.announce(gossip.Director{Active: []string{"default"}, Conns: &gossip.Conns{Active: 5e5, Inactive: 5e5},
		Sync: &gossip.SyncReport{Table: &gossip.TableReport{Complete: true, WithoutAgent: withoutAgent}}})
	time.Sleep(time.Minute)
	return d
}

func (d *director) expectComplete(want bool, when string) {
	d.t.Helper()
	if got := d.Report(d); got.Complete != want || d.Lacks() != got.Lacks {
		d.t.Errorf("%s: %+v", when, got)
	}
}

// A standby is complete when the holder's table has arrived, or when it has listened for the longest timeout.
func TestStandbyBecomesComplete(t *testing.T) {
	for seconds, after := range map[int]time.Duration{120: 2 * time.Minute, 3600: 15 * time.Minute} {
		simulate(t, func(s *site) {
			s.holder(seconds, 0)
			d := s.director("d2")
			time.Sleep(after - settles)
			if got := d.Report(d); got.Complete || got.Received < 100 || got.LeftSeconds == 0 || len(d.take()) < 100 {
				s.t.Errorf("during the transfer: %+v", got)
			}
			time.Sleep(2 * settles)
			d.expectComplete(true, "afterwards")
		})
	}
}

// Each of these causes a comparison, but only a change of servers makes a standby incomplete.
func TestCausesOfComparisons(t *testing.T) {
	for name, tc := range map[string]struct {
		cause    func(*site, *director)
		complete bool
	}{
		"a drain of a persistent service": {func(_ *site, d *director) { d.set(func() { d.summary.Persistent++ }) }, false},
		"a removed UDP server":            {func(_ *site, d *director) { d.set(func() { d.summary.Removals++ }) }, false},
		"dropped datagrams":               {func(_ *site, d *director) { d.set(func() { d.summary.Dropped++ }) }, true},
		"far fewer UDP flows":             {func(_ *site, d *director) { d.announce(gossip.Director{Conns: &gossip.Conns{Active: 5e5}}) }, true},
		"a partition": {func(s *site, _ *director) {
			s.net.Split("d2")
			time.Sleep(settles)
			s.net.Cut(nil)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.holder(5, 0)
				d := s.director("d2")
				time.Sleep(time.Minute)
				d.expectComplete(true, "before")
				d.take()
				tc.cause(s, d)
				time.Sleep(2 * countInterval)
				d.expectComplete(tc.complete, "after the cause")
				time.Sleep(time.Minute)
				d.expectComplete(true, "at the end")
				if d.lists() == 0 {
					s.t.Error("no comparison has followed")
				}
			})
		})
	}
}

// lists returns the number of lists of directors that have ended since the last call.
func (d *director) lists() int {
	return len(slices.DeleteFunc(directorLists(d.take()), func(l conntable.DirectorList) bool { return l.More }))
}

// A comparison takes a fixed number of lists, even if each brings news and datagrams are lost all the time.
func TestComparisonEnds(t *testing.T) {
	for inexact, want := range map[bool]int{false: 1, true: inexactLists} {
		simulate(t, func(s *site) {
			d1 := s.holder(10, 0)
			d1.set(func() { d1.inexact = inexact })
			d := s.director("d2")
			for range 12 {
				d.set(func() { d.again, d.summary.Dropped = true, d.summary.Dropped+1 })
				time.Sleep(settles)
			}
			d.expectComplete(true, "after the start")
			if got := d.lists(); got != want {
				s.t.Errorf("inexact %t: %d lists, want %d", inexact, got, want)
			}
			d.set(func() { d.summary.Persistent++ })
			time.Sleep(time.Minute)
			d.expectComplete(true, "after a drain")
		})
	}
}

func TestSilentHolders(t *testing.T) {
	for name, tc := range map[string]struct {
		holder          gossip.TableReport
		entries         uint64
		silent, exposed bool
	}{
		"without agents":     {gossip.TableReport{Heartbeats: true, WithoutAgent: 1}, 1, true, true},
		"with agents":        {gossip.TableReport{Heartbeats: true}, 1, true, false},
		"no connections":     {gossip.TableReport{Heartbeats: true}, 0, false, false},
		"an earlier release": {gossip.TableReport{WithoutAgent: 1}, 1, false, false},
	} {
		var c completeness
		s := standby{last: conntable.Summary{Silence: time.Hour}} // before the first connection
		holder := gossip.Director{Conns: &gossip.Conns{Active: tc.entries}, Sync: &gossip.SyncReport{Table: &tc.holder}}
		for i, silence := range []time.Duration{time.Hour + maxSilence - time.Second, time.Hour + maxSilence, 0} {
			s.observe(&c, conntable.Summary{Silence: silence}, nil, []node{{name: "d1", director: &holder}})
			if len(c.silent) > 0 != (tc.silent && i == 1) || c.exposed.IsZero() == tc.exposed {
				t.Errorf("%s, step %d: %+v", name, i, c)
			}
		}
	}
}

// An anycast director may have missed the end of a copied connection, so it only passes that on if the original can be gone.
func TestAnycastCopies(t *testing.T) {
	simulate(t, func(s *site) {
		s.vip = "{address: 192.0.2.10, announce: none}"
		d1, d2, d3 := s.director("d1"), s.director("d2"), s.director("d3")
		routing := &gossip.Routing{VIPs: []netip.Addr{vip.Addr()}}
		expect := func(when string, copies bool) {
			time.Sleep(30 * time.Second)
			lists := directorLists(d1.take())
			if len(lists) == 0 || slices.ContainsFunc(lists, func(l conntable.DirectorList) bool { return len(l.Entries) > 0 }) != copies {
				s.t.Errorf("%s: %+v", when, lists)
			}
		}
		d2.announce(gossip.Director{Routing: routing})
		expect("after the start", true)
		d1.announce(gossip.Director{Routing: routing})
		d3.announce(gossip.Director{Routing: routing})
		expect("after a change of routes", false)
		d1.set(func() { d1.summary.Dropped++ })
		expect("as a routine", false)
		s.net.Split("d3")
		expect("after a failure", true)
	})
}

// Only a standby follows, and only a holder, or two directors would keep each other's messages long.
func TestStandbyFollowsBusyHolder(t *testing.T) {
	simulate(t, func(s *site) {
		other, d := s.director("d1"), s.director("d2")
		follows := func(busy bool, active ...string) bool {
			other.set(func() { other.summary.Busy = busy })
			other.announce(gossip.Director{Active: active, Sync: &gossip.SyncReport{Table: other.Report(other)}})
			time.Sleep(settles)
			return d.FollowsBusyHolder()
		}
		if quiet, idle, busy := follows(false, "default"), follows(true), follows(true, "default"); quiet || idle || !busy {
			s.t.Errorf("it follows a quiet holder: %t, a standby: %t, a busy holder: %t", quiet, idle, busy)
		}
		d.SetRole("default", true, 2)
		if d.FollowsBusyHolder() {
			s.t.Error("it follows after the takeover")
		}
	})
}

// Connections to a server that is not in the table yet cannot be added.
func TestStandbyWaitsForServers(t *testing.T) {
	simulate(t, func(s *site) {
		s.holder(1, 0)
		d := s.director("d2")
		d.set(func() { d.waiting = true })
		time.Sleep(time.Minute)
		d.expectComplete(false, "without the server")
		d.set(func() { d.waiting = false })
		time.Sleep(time.Minute)
		d.expectComplete(true, "with it")
	})
}

// A transfer has no deadline. Resets and drains wait for it, unless agents know all connections.
func TestLongTransferAfterMove(t *testing.T) {
	for withoutAgent, waits := range map[uint64]bool{0: false, 50: true} {
		simulate(t, func(s *site) {
			d1 := s.holder(120, withoutAgent)
			d := s.director("d2")
			time.Sleep(settles)
			d1.SetRole("default", false, 1)
			d.SetRole("default", true, 2)
			time.Sleep(110 * time.Second)
			if hushed := d.suppresses("default", time.Second); hushed != waits || d.Recovering() != waits || len(d.take()) < 100 {
				s.t.Errorf("with %d connections without an agent: resets suppressed %t, recovering %t", withoutAgent, hushed, d.Recovering())
			}
			time.Sleep(2 * settles)
			if d.suppresses("default", time.Second) || d.Recovering() {
				s.t.Error("it still waits after the transfer")
			}
		})
	}
}

// Only the holder counts half-open connections, so they are no sign of loss.
func TestHandshakesAreNoLoss(t *testing.T) {
	simulate(t, func(s *site) {
		d1 := s.holder(5, 30)
		d1.entries[0].State = "SYN_RECV"
		d1.set(func() { d1.entries = slices.Repeat(d1.entries, 20) }) // in each of the five seconds
		d1.announce(gossip.Director{Active: []string{"default"}, Conns: &gossip.Conns{Active: 130}})
		d := s.director("d2")
		d.announce(gossip.Director{Conns: &gossip.Conns{Active: 30}})
		time.Sleep(settles)
		for range 60 {
			time.Sleep(time.Second)
			d.expectComplete(true, "with handshakes")
		}
	})
}

func TestRecoveryEndsWithTheRole(t *testing.T) {
	simulate(t, func(s *site) {
		s.holder(120, 50)
		d := s.director("d2")
		d.SetRole("default", true, 2)
		time.Sleep(time.Second)
		d.SetRole("default", false, 2)
		time.Sleep(settles)
		if d.Recovering() {
			s.t.Error("a standby still waits for the lists of its takeover")
		}
	})
}

// The templates of a holder count while it is still fetching the connections of a VIP that has joined its group.
func TestTemplatesDuringLaterMove(t *testing.T) {
	simulate(t, func(s *site) {
		d1, d := s.holder(1, 0), s.director("d2")
		time.Sleep(settles)
		d.listsSlowly(60)
		d1.Interrupted()
		d.set(func() { d.summary.Persistent++ })
		time.Sleep(settles)
		if d.expectComplete(true, "after a drain"); !d1.Recovering() {
			s.t.Error("the holder has finished too early for this test")
		}
	})
}

func TestNewHolderEndsTheBackoff(t *testing.T) {
	holder, sum := gossip.Director{Active: []string{"default"}}, conntable.Summary{Services: true, Longest: time.Hour}
	for name, waits := range map[string]bool{"old": true, "new": false} {
		s := standby{last: sum, alive: map[string]gossip.Director{"old": holder, "new": {}}}
		for range 10 {
			s.finish(time.Now().Add(-20*time.Second), true, false)
		}
		s.observe(&completeness{lost: time.Now()}, sum, nil, []node{{name: name, director: &holder}})
		if wait := s.wait(&completeness{lost: time.Now()}); wait > 0 != waits {
			t.Errorf("with the %s holder, the next transfer begins in %v", name, wait)
		}
	}
}

// Audits only follow the last reading, which can take minutes. Sockets must count before, which needs a second list, and an agent that was
// silent must still save its connections.
func TestAgentsAreAskedDuringALongReading(t *testing.T) {
	t.Run("the first reading", func(t *testing.T) { testLateAgent(t, 30*time.Second) })
	t.Run("the recount", func(t *testing.T) { testLateAgent(t, 125*time.Second) })
}

func testLateAgent(t *testing.T, silence time.Duration) {
	simulate(t, func(s *site) {
		d, returns := s.director("d1"), time.Now().Add(settles+silence)
		d.takes = time.Minute
		s.agent("good", "10.0.0.11", after(0))
		s.agent("paused", "10.0.0.12", func(ctx context.Context) (gossip.Recalled, error) { return after(time.Until(returns))(ctx) })
		time.Sleep(settles)
		d.SetRole("default", true, 1)
		time.Sleep(moveLimit)
		d.take()
		time.Sleep(silence)
		got := make(map[string][]conntable.Need)
		for _, ev := range d.take() {
			name := ev.Servers[0].Addresses[0].String()
			got[name] = append(got[name], ev.Servers[0].Need)
		}
		want := map[string][]conntable.Need{"10.0.0.11": {conntable.Routine}, "10.0.0.12": {conntable.Urgent, conntable.Routine}}
		if !reflect.DeepEqual(got, want) {
			s.t.Errorf("the lists after the rounds: got %v, want %v", got, want)
		}
	})
}

// With agents and a large table, a new holder still verifies it when the failed director returns. If the holder was a complete standby, one
// list suffices, but it proves no entry to have ended.
func TestOneListOfARecoveringHolder(t *testing.T) {
	for _, complete := range []bool{true, false} {
		simulate(t, func(s *site) {
			d1 := s.director("d1")
			s.agent("web1", "10.0.0.11", after(0))
			d1.set(func() { d1.adds = time.Hour })
			d1.listsSlowly(5)
			time.Sleep(settles)
			d1.SetRole("default", true, 1)
			d1.announce(gossip.Director{Active: []string{"default"}, Sync: &gossip.SyncReport{Table: &gossip.TableReport{Complete: complete}}})
			d := s.director("d2")
			time.Sleep(8 * time.Second)
			d.expectComplete(complete, "after one list")
			for _, l := range directorLists(d.take()) {
				if until, held := l.Held[vip.Addr()]; held != complete || time.Since(until) < time.Hour {
					s.t.Errorf("complete %t: the list covers %v", complete, l.Held)
				}
			}
		})
	}
}

// A copy at the last holder is only news for a standby that was incomplete, until a list from after the relay has been used.
func TestEchoesAfterMove(t *testing.T) {
	for name, tc := range map[string]struct {
		complete, waiting bool
		silence           time.Duration
		want              [3]bool // in the first lists
	}{
		"a complete standby":    {true, false, 0, [3]bool{true, true, true}},
		"without sync messages": {true, false, time.Second, [3]bool{false, false, true}},
		"an incomplete one":     {false, false, 0, [3]bool{false, false, true}},
		"that lacks a server":   {false, true, 0, [3]bool{}},
	} {
		simulate(t, func(s *site) {
			s.director("d1")
			d := s.director("d2")
			d.set(func() { d.waiting, d.summary.Silence = tc.waiting, tc.silence })
			time.Sleep(settles)
			if tc.complete {
				d.copy.update(func(c *completeness) { c.catchUp(time.Now()) })
			}
			d.SetRole("default", true, 1)
			time.Sleep(settles)
			lists := directorLists(d.take())
			for i, want := range tc.want {
				if i >= len(lists) || lists[i].Entries[0].Echo != want {
					s.t.Errorf("%s: list %d of %+v", name, i, lists)
				}
			}
		})
	}
}
