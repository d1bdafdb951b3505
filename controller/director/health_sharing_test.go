package director

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
)

func TestSharePause(t *testing.T) {
	anycast := &spec.Spec{VIPs: []spec.VIP{{Announce: spec.ByBGP}}}
	for _, c := range []struct {
		spec     *spec.Spec
		up, down int
		want     time.Duration
	}{
		{new(spec.Spec), 299, 1, shareInterval},
		{new(spec.Spec), 0, 300, 900 * time.Millisecond},
		{anycast, 0, 300, shareInterval},
	} {
		servers := make(map[string]healthcheck.SharedServer)
		for i, state := range slices.Concat(slices.Repeat([]string{"up"}, c.up), slices.Repeat([]string{"down"}, c.down)) {
			servers[strconv.Itoa(i)] = healthcheck.SharedServer{State: state}
		}
		record := healthcheck.Shared{Services: map[string]map[string]healthcheck.SharedServer{"web": servers}}
		if got := sharePause(c.spec, &record); got != c.want {
			t.Errorf("%d up, %d down, VIPs %v: got %s, want %s", c.up, c.down, c.spec.VIPs, got, c.want)
		}
	}
}
