package balance

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestDrainedServerKeepsItsSessions(t *testing.T) {
	next := func(old *Pool, timeout time.Duration, s distconf.Server) *Pool {
		return New(&distconf.Pool{Sticky: distconf.Sticky{DrainTimeout: timeout}, Servers: []distconf.Server{s, {Socket: "/b", Weight: 1}}}, old)
	}
	in, drained := distconf.Server{Weight: 1}, distconf.Server{}
	for _, row := range []struct {
		name string
		then func(*Pool) *Pool // 20 minutes after the start of a drain of an hour
		left int               // minutes
	}{
		{"nothing", func(p *Pool) *Pool { return p }, 40},
		{"a longer timeout", func(p *Pool) *Pool { return next(p, 2*time.Hour, drained) }, 40},
		{"no timeout", func(p *Pool) *Pool { return next(p, 0, drained) }, 0},
		{"another drain", func(p *Pool) *Pool { return next(next(p, time.Hour, in), time.Hour, drained) }, 60},
		{"a failed check", func(p *Pool) *Pool { p.SetUp(0, false); p.SetUp(0, true); return p }, 0},
		{"a report of its agent", func(p *Pool) *Pool { return next(p, time.Hour, distconf.Server{ReportedDown: true}) }, 0},
		{"a restart", func(*Pool) *Pool { return next(nil, time.Hour, drained) }, 0},
		{"a stored drain", func(*Pool) *Pool {
			return next(nil, time.Hour, distconf.Server{DrainedSince: time.Now().Add(-20 * time.Minute)})
		}, 40},
		{"an upgrade", func(old *Pool) *Pool {
			p := next(nil, time.Hour, drained)
			p.RestoreHealth(0, old.Health(0, 0), 0)
			return p
		}, 40},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := next(next(nil, time.Hour, in), time.Hour, drained)
			time.Sleep(20 * time.Minute)
			p, left := row.then(p), 0
			for ; left < 100 && p.Picker().Keep(0, 0) == Picked; left++ {
				if i, _ := p.Picker().Pick(0, uint64(left), 0, -1); i != 1 || p.Status(0).Servers[0].SessionsUntil.IsZero() {
					t.Fatalf("after %s: a new session goes to server %d of %+v", row.name, i, p.Status(0))
				}
				time.Sleep(time.Minute)
			}
			if left != row.left {
				t.Errorf("after %s: sessions last %d minutes, want %d", row.name, left, row.left)
			}
		})
	}
}
