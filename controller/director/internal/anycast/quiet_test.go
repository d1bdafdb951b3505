package anycast

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestStopWaitsUntilPacketsCease(t *testing.T) {
	for name, c := range map[string]struct {
		packetsFor, least, most time.Duration
		known                   bool
	}{
		"no packets":               {0, 2 * time.Second, 3 * time.Second, true},
		"a fast router":            {300 * time.Millisecond, 2 * time.Second, 3 * time.Second, true},
		"a slow router":            {3600 * time.Millisecond, 3600 * time.Millisecond, MaxQuiet, true},
		"a router that never acts": {time.Hour, MaxQuiet, MaxQuiet, true},
		"no counters":              {0, MaxQuiet, MaxQuiet, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			awaitQuiet(t.Context(), func(context.Context) (uint64, bool) {
				const period, phase = 2 * time.Second, 1500 * time.Millisecond // of the estimator of IPVS
				refreshed := (time.Since(began) + phase).Truncate(period)
				return uint64(min(refreshed, c.packetsFor+phase) * min(c.packetsFor, 1)), c.known
			})
			if took := time.Since(began); took < c.least || took > c.most {
				t.Errorf("%s: it has waited for %s", name, took)
			}
		})
	}
}
