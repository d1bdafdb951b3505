package balance

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestOnlyFailedConnectionsAreLapses(t *testing.T) {
	for _, tc := range []struct {
		name     string
		fault    Fault
		responds bool // to another request, in the meantime
		want     bool
	}{
		{"refused", Refused, false, true},
		{"refused while it completes its requests", Refused, true, true},
		{"unreachable", Unreachable, false, true},
		{"one lost handshake", Unreachable, true, false},
		{"no response", Unanswered, false, false},
	} {
		p, a := New(pool(distconf.RoundRobin, 1, 1), nil), Attempt{Began: time.Second}
		if tc.responds {
			p.Answered(0, a, 2*time.Second)
		}
		p.Fail(0, tc.fault, a, 3*time.Second)
		if got := !p.LastLapse(0, 3*time.Second).IsZero(); got != tc.want {
			t.Errorf("%s: is a lapse: %t, want %t", tc.name, got, tc.want)
		}
	}
}
