package timelimit

import (
	"testing"
	"time"
)

func TestOnlyLargeSitesGetMoreTime(t *testing.T) {
	for vips, want := range map[int]time.Duration{0: 0, 24: 0, 500: 2 * time.Second, 65536: Ceiling} {
		if got := ForVIPs(vips); got != want {
			t.Errorf("%d VIPs: %s, want %s", vips, got, want)
		}
	}
}
