package connrecovery

import (
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

// The kernel's last sync message can revive connections at the successor. Without agents, only a later list ends them again.
func TestStopServesALateList(t *testing.T) {
	for name, tc := range map[string]struct {
		withoutAgent     uint64
		busy, successor  bool
		listing          int // seconds
		lastList, within time.Duration
	}{
		"without agents":    {1, false, true, 0, lateList, lastRound + time.Second/2},
		"short connections": {0, true, true, 0, lateList, lastRound + time.Second/2},
		"with agents":       {0, false, true, 0, afterRelay, time.Second},
		"an endless list":   {1, false, true, 3600, 0, lateTimeout + pollInterval},
		"no successor":      {1, false, false, 0, 0, successorTimeout + pollInterval},
	} {
		simulate(t, func(s *site) {
			d1, d2 := s.director("d1"), s.director("d2")
			d1.set(func() { d1.summary.Active, d1.summary.Busy = map[netip.Addr]uint64{{}: tc.withoutAgent}, tc.busy })
			d1.listsSlowly(tc.listing)
			d1.SetRole("default", true, 1)
			time.Sleep(time.Minute)
			released := time.Now()
			d1.SetRole("default", false, 1)
			if tc.successor {
				d2.SetRole("default", true, 2)
				d2.announce(gossip.Director{Active: []string{"default"}})
			}
			d1.Stop(d1)
			took, last := time.Since(released), time.Duration(0)
			time.Sleep(time.Second)
			for _, l := range directorLists(d2.take()) {
				last = l.Asked.Sub(released)
			}
			if last < tc.lastList || took > tc.within {
				s.t.Errorf("%s: stopped after %s, last list after %s", name, took, last)
			}
		})
	}
}
