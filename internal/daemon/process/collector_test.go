package process

import (
	"sync/atomic"
	"testing"
)

func TestGCPercent(t *testing.T) {
	g := Garbage{Bytes: 16 << 20, Percent: 100}
	for live, want := range map[uint64]int{0: 400, 1 << 20: 400, 8 << 20: 200, 16 << 20: 100, 1 << 30: 100} {
		if got := g.gcPercent(live); got != want {
			t.Errorf("gcPercent(%d) = %d, want %d", live, got, want)
		}
	}
}

func TestFloorDoesNotRaiseThePeak(t *testing.T) {
	g := Garbage{Bytes: 4 << 20, Percent: 25, Floor: new(atomic.Uint64)}
	g.Floor.Store(40 << 20)
	if below, above := g.gcPercent(10<<20), g.gcPercent(60<<20); below != 200 || above != 25 {
		t.Errorf("got %d %% below the floor and %d %% above it, want 200 and 25", below, above)
	}
}
