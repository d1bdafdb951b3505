//go:build soak

package election

import (
	"testing"
	"time"
)

// No two faults within 800 ms violate a guarantee, and no three crashes within 600 ms lose an acknowledged change.
func TestExplorerAtLength(t *testing.T) {
	for _, test := range []exploration{
		{name: "two faults", faults: 2, horizon: 800 * time.Millisecond},
		{name: "three crashes and a change", faults: 3, horizon: 600 * time.Millisecond, only: []action{crash}, change: true},
		{name: "two crashes, takeovers and a change", faults: 2, horizon: 600 * time.Millisecond, only: []action{crash}, quiet: true,
			change: true, restate: true},
		{name: "a fault, takeovers and a change", faults: 1, horizon: 200 * time.Millisecond, change: true, restate: true},
		{name: "a voter is replaced in any order", replace: true, horizon: 1200 * time.Millisecond, editEvery: 300 * time.Millisecond},
		{name: "first start with a fault", replace: true, noLists: true, cold: true, faults: 1, horizon: 800 * time.Millisecond, editEvery: time.Hour},
	} {
		t.Run(test.name, test.mustPass)
	}
	for _, test := range []exploration{
		{name: "versions do not matter", broken: broken{ignoreVersion: true}, faults: 2, only: []action{crash}, quiet: true, change: true},
		{name: "a voter confirms a version that is not on its disk", broken: broken{confirmEarly: true}, faults: 3, only: []action{crash},
			change: true}, // not quiet: the voter must crash while it writes
		{name: "a candidate claims to hold what it does not", broken: broken{claimHeld: true}, faults: 3, only: []action{crash, isolate}, quiet: true},
	} {
		t.Run(test.name, test.mustFail)
	}
	for lost := range 2 {
		walks(t, 1_000_000, 4_000_000, lost)
	}
}
