package server

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/shortcut"
)

func TestShortcutNews(t *testing.T) {
	share := func(percent uint64) shortcut.Status { return shortcut.Status{Packets: 100, Taken: percent} }
	for _, tc := range []struct {
		name       string
		last, next shortcut.Status
		age        time.Duration
		want       bool
	}{
		{"still no packets", shortcut.Status{}, shortcut.Status{}, time.Hour, false},
		{"the first packets", shortcut.Status{}, share(0), 0, true},
		{"no more packets", share(90), shortcut.Status{}, 0, true},
		{"an obstacle", shortcut.Status{}, shortcut.Status{Obstacles: []string{"x"}}, 0, true},
		{"the same share", share(90), share(90), time.Hour, false},
		{"a small change, soon", share(90), share(91), time.Second, false},
		{"a small change, later", share(90), share(89), shareInterval, true},
		{"a jump", share(90), share(80), 0, true},
	} {
		if got := isNews(shortcutRecord(&tc.last), shortcutRecord(&tc.next), tc.age); got != tc.want {
			t.Errorf("%s: %t", tc.name, got)
		}
	}
}
