package timeouts

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/ipvs"
)

func TestTimeoutsChangedByHand(t *testing.T) {
	var known knownTimeouts
	for i, x := range []struct {
		specified, have time.Duration
		want            gossip.Severity
	}{{0, 600, ""}, {0, 2, gossip.Degraded}, {0, 900, gossip.Notice}, {0, 600, ""}, {30, 2, ""}, {0, 30, ""}} {
		var got gossip.Severity
		for _, p := range known.compare("d1", ipvs.Timeouts{TCP: x.specified * time.Second}, ipvs.Timeouts{TCP: x.have * time.Second}) {
			got = p.Severity
		}
		if got != x.want {
			t.Errorf("step %d: got %q, want %q", i, got, x.want)
		}
	}
}

func TestMissingTimeouts(t *testing.T) {
	have := ipvs.Timeouts{TCP: time.Hour, TCPFin: time.Second, UDP: time.Second}
	if got := missingTimeouts(ipvs.Timeouts{TCP: time.Hour, UDP: time.Minute}, have); got != (ipvs.Timeouts{UDP: time.Minute}) {
		t.Errorf("%+v", got)
	}
}
