package probe

import (
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
)

// A host limits its ICMP errors, so silence after a refusal does not show that the port is open again.
func TestSilenceAfterRefusal(t *testing.T) {
	var r refusals
	now := time.Now()
	for i, x := range []struct {
		after time.Duration
		err   error
		fails bool
	}{
		{0, errSilence, false},
		{time.Second, syscall.ECONNREFUSED, true},
		{refusalHold - time.Second, errSilence, true},
		{time.Second, errSilence, false},
		{time.Second, syscall.ECONNREFUSED, true},
		{time.Second, nil, false}, // a reply
		{time.Second, errSilence, false},
	} {
		now = now.Add(x.after)
		if got := r.filter(healthcheck.Target{}, x.err, now); (got != nil) != x.fails {
			t.Errorf("row %d: %v", i, got)
		}
	}
}
