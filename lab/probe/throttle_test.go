package probe

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestNextFactor(t *testing.T) {
	for _, tc := range []struct {
		name       string
		factor     int
		used, idle float64
		want       int
	}{
		{name: "above its share of free CPUs", factor: 1, used: 5, idle: 0.5, want: 1},
		{name: "other programs overload the CPUs", factor: 1, used: 0.9, idle: 0, want: 1},
		{name: "above its share of overloaded CPUs", factor: 2, used: 2.2, idle: 0, want: 5},
		{name: "largest factor", factor: 15, used: 3, idle: 0, want: maxFewer},
		{name: "little idle time", factor: 6, used: 2, idle: 0.2, want: 6},
		{name: "free again", factor: 6, used: 2, idle: 0.6, want: 4},
		{name: "far below its share", factor: 2, used: 0.3, idle: 0, want: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := nextFactor(tc.factor, tc.used, tc.idle); got != tc.want {
				t.Errorf("factor %d, want %d", got, tc.want)
			}
		})
	}
}

func TestEveryFollowsTheThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fewer := new(atomic.Int64)
		fewer.Store(1)
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), throttleKey{}, fewer))
		defer cancel()
		start, next := time.Now(), []int64{4, maxFewer, 1, 1}
		var got [][2]int64 // milliseconds of the call, and of the postponement
		every(ctx, 100*time.Millisecond, func(n int, postponed time.Duration) {
			got = append(got, [2]int64{time.Since(start).Milliseconds(), postponed.Milliseconds()})
			if n == len(next) {
				cancel()
				return
			}
			fewer.Store(next[n])
		})
		if want := [][2]int64{{0, 0}, {100, 300}, {500, 400}, {1000, 0}, {1100, 0}}; !slices.Equal(got, want) {
			t.Errorf("calls %v, want %v", got, want)
		}
	})
}
