package balance

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// A backup server gets requests only while no other server can: all are down or ejected, or have failed the request.
func TestBackupServers(t *testing.T) {
	for _, kind := range []distconf.Balance{distconf.LeastConn, distconf.RoundRobin, distconf.Hashed} {
		c := pool(kind, 1, 1, 5)
		c.Servers[2].Backup = true
		p := New(c, nil)
		k := p.Picker()
		counts := func(now time.Duration) (n [3]int) {
			for i := range uint64(60) {
				s := pick(t, k, now, i*0x9e3779b97f4a7c15, i*0x9e3779b97f4a7c15)
				p.Done(s, Good, now)
				n[s]++
			}
			return n
		}
		if n := counts(0); n[0] == 0 || n[1] == 0 || n[2] > 0 {
			t.Errorf("%s: all servers are up: %v", kind, n)
		}
		p.SetUp(0, false)
		if n := counts(0); n[1] != 60 {
			t.Errorf("%s: one server is down: %v", kind, n)
		}
		if i, _ := k.Pick(0, 1, 1, 1); i != 2 {
			t.Errorf("%s: the last server failed the request: retried on %d", kind, i)
		} else {
			p.Done(i, Good, 0)
		}
		if i, _ := k.Last(0, 1, 1, []int{1}); i != 2 {
			t.Errorf("%s: last attempt: sent to %d", kind, i)
		} else {
			p.Done(i, Good, 0)
		}
		for range c.MaxFails { // ejected for fail_timeout
			i := pick(t, k, time.Second, 1, 1)
			p.Done(i, Failed, time.Second)
		}
		if n := counts(2 * time.Second); n[2] != 60 {
			t.Errorf("%s: all others are down or ejected: %v", kind, n)
		}
		if n := counts(time.Minute); n[1] == 0 || n[2] > 1 {
			t.Errorf("%s: an ejected server has recovered: %v", kind, n)
		}
	}
}
