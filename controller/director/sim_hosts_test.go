package director

import (
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/arp"
)

func TestClaimIsAnsweredOnlyAfterRenewal(t *testing.T) {
	for _, reachable := range []bool{true, false} {
		simulate(t, func(w *world) {
			w.found([]string{"d1", "d2", "w1"}, "", "default")
			w.must(w.promote("d1", "default"))
			if !reachable {
				w.partition("d1", "d2", "w1")
			}
			time.Sleep(time.Millisecond)
			w.director("d1").vips.conflict(arp.Conflict{Interface: "eth0", Addr: simVIP, Count: 1})
			time.Sleep(time.Second)
			w.expect(w.events(), "which this director has leased")
			if got := strings.Contains(w.events(), "d1 announces"); got != reachable {
				w.t.Errorf("voters reachable: %t, announced: %t", reachable, got)
			}
		})
	}
}

func TestRepetitionsNeedARenewalOnlyWithALease(t *testing.T) {
	for _, test := range []struct {
		keys     string
		isolated time.Duration // before the repetition is due; 0: not at all
		want     bool
	}{
		{"", 0, true},
		{"", time.Millisecond, false}, // the lease still looks valid
		{"mode: priority,", time.Millisecond, true},
		{"without_majority: keep,", 5 * time.Second, true},
	} {
		simulate(t, func(w *world) {
			w.found([]string{"d1", "d2", "w1"}, test.keys, "default")
			w.must(w.promote("d1", "default"))
			if test.isolated > 0 {
				w.allowSplitBrain()
				w.isolateAll()
				time.Sleep(test.isolated)
			}
			var repeated atomic.Bool
			w.director("d1").GuardRepetitions(func(...netip.Addr) { repeated.Store(true) })(simVIP)
			time.Sleep(5 * time.Second)
			if repeated.Load() != test.want {
				w.t.Errorf("%+v: repeated: %t", test, repeated.Load())
			}
		})
	}
}

func TestHandoverInModePriorityNamesTheBestSuccessor(t *testing.T) {
	for keys, want := range map[string]string{"": "d2", "priority: 101,": "d3"} {
		simulate(t, func(w *world) {
			all := []string{"d1", "d2", "d3"}
			w.found(all, "mode: priority,", "default")
			w.must(w.promote("d1", "default"))
			w.shutDown("d3")
			w.configure("d3", all, "mode: priority,"+keys)
			w.boot("d3")
			time.Sleep(5 * time.Second)
			w.director("d1").Maintenance.Set(true)
			w.until(time.Second, "the successor serves", func() bool { return w.holder() == want })
			w.until(time.Second, "the handover is reported", func() bool { return strings.Contains(w.events(), "step-down in favour of "+want) })
		})
	}
}

// After a blocked switch port, the election works before gossip does.
func TestChangeReachesDirectorThatOnlyVotesSoFar(t *testing.T) {
	simulate(t, func(w *world) {
		w.found([]string{"d1", "d2", "w1"}, "", "default")
		for _, blocked := range []time.Duration{8 * time.Second, 11 * time.Second, 17 * time.Second} {
			w.until(recovery, "d1 is active", func() bool { return w.promote("d1", "default") == nil })
			time.Sleep(2 * time.Second)
			w.shutDown("d2")
			w.partition("d2", "d1", "w1")
			w.boot("d2")
			time.Sleep(blocked)
			w.heal()
			w.until(recovery, "d2 is active", func() bool { return w.promote("d2", "default") == nil })
			line := fmt.Sprintln("#", blocked)
			w.must(w.edit("d2", func(text string) string { return text + line }))
			w.expect(w.content("d1"), line)
		}
	})
}
