package shortcut

import (
	"testing"
	"time"
)

func TestChooseSize(t *testing.T) {
	const gib, start = 1 << 30, time.Hour
	for _, tc := range []struct {
		name       string
		memory     int64
		bits, want int
		load       float64
		after      time.Duration
	}{
		{"a third", 64 * gib, 17, 17, 1. / 3, 0},
		{"more", 64 * gib, 17, 19, 0.34, 0},
		{"room for both tables", 40 << 25, 17, 19, 1, 0},
		{"a byte less", 40<<25 - 1, 17, 18, 1, 0},
		{"a small container", gib / 2, 17, 17, 1, 0},
		{"unknown memory", 0, 17, 17, 1, 0},
		{"below the maximum", 1024 * gib, 22, 23, 1, 0},
		{"the maximum", 1024 * gib, 23, 23, 1, 0},
		{"sparse briefly", 64 * gib, 21, 21, 0.03, shrinkDelay - 1},
		{"sparse for long", 64 * gib, 21, 19, 0.03, shrinkDelay},
		{"in use", 64 * gib, 21, 21, 0.04, shrinkDelay},
		{"the minimum", 64 * gib, 18, 17, 0, shrinkDelay},
	} {
		s := sizer{memory: func() int64 { return tc.memory }, lastBusy: start}
		if got := s.choose(start+tc.after, tc.bits, tc.load); got != tc.want {
			t.Errorf("%s: %d bits, want %d", tc.name, got, tc.want)
		}
	}
}

func TestRaisedMemoryLimitAppliesLater(t *testing.T) {
	memory := int64(1 << 20)
	s := sizer{memory: func() int64 { return memory }}
	s.choose(time.Second, 17, 1)
	memory = 1 << 40
	if early, late := s.choose(resizeInterval, 17, 1), s.choose(time.Second+resizeInterval, 17, 1); early != 17 || late != 19 {
		t.Errorf("%d bits, and then %d", early, late)
	}
}
