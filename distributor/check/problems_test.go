package check

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestChecksThatCannotRunAreAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		c := New(t.Context(), func(context.Context, netip.AddrPort, *distconf.Check) error {
			if repaired.Load() {
				return nil
			}
			return syscall.EADDRNOTAVAIL
		}, slog.New(slog.DiscardHandler))
		c.Use(file(t, `{name: a, checks: {type: tcp, bind: 10.0.0.9}, real_servers: ["10.0.0.1:80", "10.0.0.2:80"]}`),
			func(int, int, bool) {})
		for i, want := range []int{0, 1, 0} {
			synctest.Wait()
			if got := c.Problems(time.Now()); len(got) != want || want > 0 && !strings.Contains(got[0].Cause, "10.0.0.9") {
				t.Fatalf("after %d minutes: %v", i, got)
			}
			repaired.Store(want > 0)
			time.Sleep(time.Minute)
		}
	})
}
