package loop

import (
	"testing"
	"time"
)

func TestOnlyShortPausesExtendTheHiddenWait(t *testing.T) {
	l := &Loop{now: 1}
	var now time.Duration
	for i, c := range []struct{ pause, limit int }{
		{1, hiddenWait},
		{20, steadyWait},
		{1, steadyWait}, // the response to a request
		{1000, hiddenWait},
		{1, hiddenWait},
	} {
		now += time.Duration(c.pause) * time.Millisecond
		l.setClock(now)
		if got := l.hiddenLimit(); got != c.limit {
			t.Errorf("turn %d, after %d ms: got a limit of %d ms, want %d", i, c.pause, got, c.limit)
		}
	}
}
