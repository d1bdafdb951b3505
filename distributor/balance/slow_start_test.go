package balance

import (
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestSlowStart(t *testing.T) {
	for _, method := range []distconf.Balance{distconf.LeastConn, distconf.RoundRobin, distconf.Hashed} {
		pool := func(weights ...int) *distconf.Pool {
			c := &distconf.Pool{Balance: method, SlowStart: time.Hour, Hash: distconf.Hash{Factor: 10_000}, MaxFails: 1}
			for i, w := range weights {
				c.Servers = append(c.Servers, distconf.Server{Address: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i+1)), Weight: w})
			}
			return c
		}
		recovered, restored := New(pool(1, 1), nil), New(pool(1, 1), nil)
		recovered.SetUp(1, false)
		recovered.SetUp(1, true)
		for _, how := range []Result{Failed, Good} {
			restored.count(1)
			restored.Done(1, how, 0)
		}
		ramp := [3]float64{minShare / 2, 0.25, 0.5}
		for _, row := range []struct {
			name string
			pool *Pool
			want [3]float64 // share of the second server after 0, 30 and 60 minutes
		}{
			{"first start", New(pool(1, 1), nil), [3]float64{0.5, 0.5, 0.5}},
			{"unchanged", New(pool(1, 1), New(pool(1, 1), nil)), [3]float64{0.5, 0.5, 0.5}},
			{"added", New(pool(1, 1), New(pool(1), nil)), ramp},
			{"end of a drain", New(pool(1, 1), New(pool(1, 0), nil)), ramp},
			{"recovered", recovered, ramp},
			{"end of an ejection", restored, ramp},
			{"only server", New(pool(0, 1), New(pool(1), nil)), [3]float64{1, 1, 1}},
		} {
			k, r := row.pool.Picker(), rand.New(rand.NewPCG(1, 2))
			for step, want := range row.want {
				now, got := time.Since(started)+time.Duration(step)*30*time.Minute, 0.0
				for range 4000 {
					i, _ := k.Pick(now, r.Uint64(), r.Uint64(), -1)
					row.pool.Done(i, Good, now)
					got += float64(i) / 4000
				}
				// Round robin gives the diverted turn to the other server, and offers the next one to this one again.
				if got < want-0.04 || got > want+0.1 || !row.pool.Idle() {
					t.Errorf("%s, %s, step %d: the share is %.2f, want %.2f", method, row.name, step, got, want)
				}
			}
		}
	}
}

// A server in its slow start must not get the requests that another one passes on.
func TestSlowStartOfSeveralServers(t *testing.T) {
	for _, method := range []distconf.Balance{distconf.LeastConn, distconf.RoundRobin, distconf.Hashed} {
		pool := func(servers int) *distconf.Pool {
			c := &distconf.Pool{Balance: method, SlowStart: time.Hour, Hash: distconf.Hash{Factor: 10_000}}
			for i := range servers {
				c.Servers = append(c.Servers, distconf.Server{Address: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i+1)), Weight: 1})
			}
			return c
		}
		p, r := New(pool(4), New(pool(1), nil)), rand.New(rand.NewPCG(1, 2))
		k, now := p.Picker(), time.Since(started)
		var shares [4]float64
		for range 4000 {
			i, _ := k.Pick(now, r.Uint64(), r.Uint64(), -1)
			p.Done(i, Good, now)
			shares[i] += 1.0 / 4000
		}
		if most, least := max(shares[1], shares[2], shares[3]), min(shares[1], shares[2], shares[3]); most > 0.07 || least == 0 || !p.Idle() {
			t.Errorf("%s: the shares are %.2f, want at most %.2f for each new server", method, shares, minShare)
		}
	}
}
