package server

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

func TestDrainWaitsForStickySessions(t *testing.T) {
	for want, until := range map[string]time.Time{admin.Drained: {}, admin.Draining: time.Now().Add(time.Hour)} {
		x := serverOf(&admin.BalanceServerStatus{State: "off", SessionsUntil: until}, &api.PoolDrain{Since: time.Now()}, nil)
		if x.State != want || x.Drain.State != want || strings.Contains(x.Drain.Text, "sticky sessions") == until.IsZero() {
			t.Errorf("got %s with %+v, want %s", x.State, x.Drain, want)
		}
	}
}
