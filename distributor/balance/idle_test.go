package balance

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// keepBusy sends requests that replace each other in a random order, so that some number is active, and returns how many each server got.
// ends reports whether a server ends a request at once. The last requests stay active.
func keepBusy(t *testing.T, k *Picker, now time.Duration, active, requests int, ends func(server int) bool) []int {
	t.Helper()
	rng, got := rand.New(rand.NewPCG(1, 2)), make([]int, len(k.pool.servers))
	var open []int
	for range requests {
		if len(open) == active {
			j := rng.IntN(active)
			k.pool.Done(open[j], Ended, now)
			open = slices.Delete(open, j, j+1)
		}
		i := pick(t, k, now, rng.Uint64(), 0)
		got[i]++
		if ends(i) {
			k.pool.Done(i, Ended, now)
		} else {
			open = append(open, i)
		}
	}
	return got
}

func TestLeastConnPrefersAnIdleServer(t *testing.T) {
	for _, n := range []int{2, 8, 63, 64, 65, 1000} {
		for _, weights := range [][]int{{1}, {100, 90, 60}} {
			p := New(pool(distconf.LeastConn, slices.Repeat(weights, n)[:n]...), nil)
			keepBusy(t, p.Picker(), 0, n, 5000, func(i int) bool {
				if p.Active(i) > 1 {
					t.Fatalf("%d servers, weights %v: server %d got a second request", n, weights, i)
				}
				return false
			})
		}
	}
}

func TestEventLoopsTakeDifferentIdleServers(t *testing.T) {
	const loops = 4
	p := New(pool(distconf.LeastConn, slices.Repeat([]int{1}, 200)...), nil)
	for range 200 {
		var all sync.WaitGroup
		for range loops {
			all.Go(func() {
				k := p.Picker()
				for range len(p.servers) / loops {
					k.Pick(0, rand.Uint64(), 0, -1)
				}
			})
		}
		all.Wait()
		for i := range p.servers {
			if p.Active(i) != 1 {
				t.Fatalf("server %d has %d requests", i, p.Active(i))
			}
			p.Done(i, Good, 0)
		}
	}
}

func TestServersBecomeIdleAfterAReload(t *testing.T) {
	old := New(pool(distconf.LeastConn, slices.Repeat([]int{1}, 100)...), nil)
	for i := range old.servers {
		old.Adopt(i)
	}
	p := New(old.config, old)
	p.SetElsewhere(7, 1)
	for _, x := range []*Pool{p, old} { // both find all servers busy
		x.Cancel(pick(t, x.Picker(), 0, 1, 0))
	}
	for _, step := range []struct {
		end  func()
		want int
	}{
		{func() { old.Done(7, Good, 0); old.Done(42, Good, 0) }, 42},
		{func() { p.SetElsewhere(7, 0) }, 7},
		{func() { p.Cancel(42) }, 42},
	} {
		step.end()
		if got := pick(t, p.Picker(), 0, rand.Uint64(), 0); got != step.want {
			t.Errorf("got server %d, want %d", got, step.want)
		}
	}
}

// The first server is always idle, and the others are mostly busy.
func TestIdleServersThatKeepTheirShare(t *testing.T) {
	now := time.Since(started) + time.Second
	for name, c := range map[string]struct {
		weight int
		change func(p *Pool)
		most   int // of 10,000 requests
	}{
		"a canary":        {1, func(*Pool) {}, 30},
		"half the weight": {50, func(*Pool) {}, 1400},
		"errors":          {100, func(p *Pool) { p.servers[0].errorRate.Store(allErrors) }, 1400},
		"refusals":        {100, func(p *Pool) { p.servers[0].refusals.Store(1) }, 2500},
		"slow start":      {100, func(p *Pool) { p.servers[0].rampSince.Store(int64(now)) }, 130},
	} {
		config := pool(distconf.LeastConn, c.weight, 100, 100, 100, 100, 100, 100, 100)
		config.SlowStart = time.Hour
		p := New(config, nil)
		c.change(p)
		if got := keepBusy(t, p.Picker(), now, 8, 10_000, func(i int) bool { return i == 0 })[0]; got > c.most || got == 0 {
			t.Errorf("%s: got %d requests, want 1 to %d", name, got, c.most)
		}
	}
}
