package app

import "testing"

func TestGCPercent(t *testing.T) {
	g := Garbage{Bytes: 16 << 20, Percent: 100}
	for live, want := range map[uint64]int{0: 400, 1 << 20: 400, 8 << 20: 200, 16 << 20: 100, 1 << 30: 100} {
		if got := g.gcPercent(live); got != want {
			t.Errorf("gcPercent(%d) = %d, want %d", live, got, want)
		}
	}
}
