package balance

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestAnotherRoleNeedsNewResults(t *testing.T) {
	withCheck := func(uri string, selects bool, interval time.Duration) *distconf.Pool {
		c := pool(distconf.LeastConn, 1)
		c.FailClosed = true
		c.Checks = []distconf.Check{{Check: checks.Check{HTTP: checks.Request{URI: uri}, SelectsRole: selects, Interval: interval}}}
		return c
	}
	for c, want := range map[*distconf.Pool]Outcome{
		withCheck("/replica", true, time.Minute): Picked,
		withCheck("/health", false, time.Second): Picked,
		withCheck("/primary", true, time.Second): Down,
	} {
		old := New(withCheck("/replica", false, time.Second), nil)
		old.SetUp(0, true)
		if _, got := New(c, old).Picker().Pick(0, 0, 0, -1); got != want {
			t.Errorf("%s: got outcome %d, want %d", c.Checks[0].HTTP.URI, got, want)
		}
	}
}
