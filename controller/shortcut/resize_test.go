package shortcut

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

var discard = slog.New(slog.DiscardHandler)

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
		s := sizer{memory: func() int64 { return tc.memory }, lastBusy: start, average: tc.load}
		if got := s.choose(start+tc.after, tc.bits, tc.load, discard); got != tc.want {
			t.Errorf("%s: %d bits, want %d", tc.name, got, tc.want)
		}
	}
}

func TestRaisedMemoryLimitAppliesLater(t *testing.T) {
	memory := int64(1 << 20)
	s := sizer{memory: func() int64 { return memory }}
	var logged strings.Builder
	log := slog.New(slog.NewTextHandler(&logged, nil))
	s.choose(0, 17, 1, log)
	s.choose(resizeInterval, 17, 1, log)
	if strings.Count(logged.String(), "mebibytes_needed=768") != 1 {
		t.Errorf("log:\n%s", &logged)
	}
	memory = 1 << 40
	if early, late := s.choose(2*resizeInterval-1, 17, 1, log), s.choose(2*resizeInterval, 17, 1, log); early != 17 || late != 19 {
		t.Errorf("%d bits, and then %d", early, late)
	}
}

func TestOneBusySampleDoesNotKeepALargeTable(t *testing.T) {
	s := sizer{memory: func() int64 { return 1 << 40 }, average: sparse / 2}
	s.choose(shrinkDelay-1, 21, 2*sparse, discard)
	if got := s.choose(shrinkDelay, 21, sparse/2, discard); got != 19 {
		t.Errorf("%d bits", got)
	}
}
