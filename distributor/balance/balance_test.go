package balance

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

const queueTimeout = 5 * time.Second

func pool(kind distconf.Balance, weights ...int) *distconf.Pool {
	c := &distconf.Pool{Balance: kind, Hash: distconf.Hash{Factor: 125}, MaxFails: 3, FailTimeout: 10 * time.Second, Queue: 2}
	c.QueueTimeout = queueTimeout
	for i, w := range weights {
		a := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 80)
		c.Servers = append(c.Servers, distconf.Server{Name: a.String(), Address: a, Weight: w})
	}
	return c
}

// pick calls Pick and fails the test if there is no server.
func pick(t *testing.T, k *Picker, now time.Duration, random, key uint64) int {
	t.Helper()
	i, how := k.Pick(now, random, key, -1)
	if how != Picked {
		t.Fatalf("got outcome %d", how)
	}
	return i
}

func TestRoundRobinTakesTurns(t *testing.T) {
	for want, weights := range map[string][]int{"0 1 2 0 1 2 0": {1, 1, 1}, "0 0 1 2 0 0 0": {4, 1, 1}, "1 1 1 1 1 1 1": {0, 3}} {
		k := New(pool(distconf.RoundRobin, weights...), nil).Picker()
		got := ""
		for range 7 {
			i := pick(t, k, 0, 0, 0)
			k.pool.Done(i, Good, 0)
			got += fmt.Sprint(" ", i)
		}
		if got[1:] != want {
			t.Errorf("weights %v: got%s, want %s", weights, got, want)
		}
	}
}

func TestSharesFollowWeights(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, kind := range []distconf.Balance{distconf.LeastConn, distconf.RoundRobin, distconf.Hashed} {
		for range 10 {
			weights, sum := make([]int, 2+rng.IntN(20)), 0
			for i := range weights {
				weights[i] = 1 + rng.IntN(10)
				sum += weights[i]
			}
			k := New(pool(kind, weights...), nil).Picker()
			const requests, underWay = 20_000, 200
			got, open := make([]int, len(weights)), make([]int, 0, underWay)
			for range requests {
				if len(open) == underWay {
					j := rng.IntN(underWay)
					k.pool.Done(open[j], Good, 0)
					open[j] = open[underWay-1]
					open = open[:underWay-1]
				}
				i := pick(t, k, 0, rng.Uint64(), rng.Uint64())
				open = append(open, i)
				got[i]++
			}
			for i, n := range got {
				want := float64(requests) * float64(weights[i]) / float64(sum)
				chance := 4 * math.Sqrt(want)
				if off := math.Abs(float64(n)-want) - chance; off > want*map[distconf.Balance]float64{distconf.LeastConn: 0.1, distconf.Hashed: 0.15}[kind] {
					t.Errorf("%s, weights %v: server %d got %d requests, want %.0f", kind, weights, i, n, want)
				}
			}
		}
	}
}

func TestRemovedServerMovesOnlyItsKeys(t *testing.T) {
	const keys, n = 20_000, 10
	weights := make([]int, n)
	for i := range weights {
		weights[i] = 1
	}
	owners := func(p *Pool) []int {
		k, out := p.Picker(), make([]int, keys)
		rng := rand.New(rand.NewPCG(3, 4))
		for i := range out {
			out[i] = pick(t, k, 0, 0, rng.Uint64())
			p.Done(out[i], Good, 0)
		}
		return out
	}
	c := pool(distconf.Hashed, weights...)
	p := New(c, nil)
	before := owners(p)
	p.SetUp(3, false)
	down := owners(p)
	fewer := pool(distconf.Hashed, weights...)
	fewer.Servers = slices.Delete(fewer.Servers, 3, 4)
	removed := owners(New(fewer, nil))
	lost, moved := 0, 0
	for i, b := range before {
		if b == 3 {
			lost++
			continue
		}
		if down[i] != b {
			t.Fatalf("key %d moved from server %d to %d when another one went down", i, b, down[i])
		}
		if after := removed[i]; after != b && after+1 != b {
			moved++
		}
	}
	if lost < keys/n*8/10 || lost > keys/n*12/10 {
		t.Errorf("%d of %d keys were assigned to one of %d servers", lost, keys, n)
	}
	if moved != 0 {
		t.Errorf("%d keys of other servers moved when one server was removed from the configuration", moved)
	}
	p.SetUp(3, true)
	if !slices.Equal(owners(p), before) {
		t.Error("keys did not return to the recovered server")
	}
}

func TestHashedLoadIsBounded(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	for range 50 {
		weights, sum := make([]int, 2+rng.IntN(10)), 0
		for i := range weights {
			weights[i] = 1 + rng.IntN(4)
			sum += weights[i]
		}
		c := pool(distconf.Hashed, weights...)
		k := New(c, nil).Picker()
		for total := 1; total <= 300; total++ {
			i := pick(t, k, 0, 0, uint64(rng.IntN(3))) // nearly all hash to the same server
			if bound := math.Ceil(1.25 * float64(total) * float64(weights[i]) / float64(sum)); float64(k.pool.Active(i)) > bound {
				t.Fatalf("weights %v: server %d has %d of %d requests, which exceeds %v", weights, i, k.pool.Active(i), total, bound)
			}
		}
	}
}

func TestFailedServerIsEjectedAndRestored(t *testing.T) {
	for _, kind := range []distconf.Balance{distconf.LeastConn, distconf.RoundRobin, distconf.Hashed} {
		p := New(pool(kind, 1, 1, 1), nil)
		k := p.Picker()
		rng := rand.New(rand.NewPCG(7, 8))
		// run sends requests one after another and returns how many server 0 got. The result of each is how.
		run := func(now time.Duration, n int, how Result) (got int) {
			for range n {
				if i := pick(t, k, now, rng.Uint64(), rng.Uint64()); i == 0 {
					got++
					p.Done(i, how, now)
				} else {
					p.Done(i, Good, now)
				}
			}
			return got
		}
		s := time.Second
		for _, tc := range []struct {
			now  time.Duration
			how  Result
			want string
		}{
			{0, Failed, "3"},                  // max_fails
			{9 * s, Failed, "0"},              // ejected for fail_timeout
			{10 * s, Failed, "1"},             // one trial request
			{29 * s, Failed, "0"},             // ejected for twice as long
			{30 * s, Good, "a third of them"}, // restored
			{31 * s, Failed, "3"},             // the failure count starts again
			{41 * s, Good, "a third of them"},
		} {
			got := run(tc.now, 300, tc.how)
			if tc.want != fmt.Sprint(got) && (tc.want != "a third of them" || got < 60 || got > 140) {
				t.Errorf("%s, after %s: server 0 got %d of 300 requests, want %s", kind, tc.now, got, tc.want)
			}
		}
	}
}

func TestServerOnTrialGetsOneRequestAtATime(t *testing.T) {
	p := New(pool(distconf.RoundRobin, 1, 1), nil)
	k := p.Picker()
	for range 6 {
		if i := pick(t, k, 0, 0, 0); i == 0 {
			p.Done(i, Failed, 0)
		} else {
			p.Done(i, Good, 0)
		}
	}
	later, first := 11*time.Second, 0
	for range 10 {
		if pick(t, k, later, 0, 0) == 0 {
			first++
		}
	}
	if first != 1 {
		t.Errorf("%d concurrent requests, want 1", first)
	}
}

func TestServersStayInServiceIfAllFail(t *testing.T) {
	p := New(pool(distconf.LeastConn, 1, 1), nil)
	k := p.Picker()
	for now := range 100 * time.Nanosecond {
		p.Done(pick(t, k, now, rand.Uint64(), 0), Failed, now)
	}
	p.SetUp(0, false)
	p.SetUp(1, false)
	if got := picked(k, 0, 100); got[0] < 20 || got[1] < 20 {
		t.Errorf("all went down at once, and should stay in service: got %v", got)
	}
	p.servers[0].downSince.Store(-int64(time.Hour))
	p.changes.Add(1)
	if got := picked(k, 0, 100); got[1] != 100 {
		t.Errorf("server 0 was down long before server 1 failed: got %v", got)
	}
	p.SetUp(0, true)
	if got := picked(k, 0, 100); got[0] != 100 {
		t.Errorf("only server 0 is up: got %v", got)
	}
}

func TestLimits(t *testing.T) {
	for _, kind := range []distconf.Balance{distconf.LeastConn, distconf.RoundRobin, distconf.Hashed} {
		c := pool(kind, 1, 5)
		c.Servers[0].MaxConnections, c.Servers[1].MaxConnections = 2, 3
		p := New(c, nil)
		k := p.Picker()
		for range 5 {
			pick(t, k, 0, rand.Uint64(), rand.Uint64())
		}
		if i, how := k.Pick(0, 0, 0, -1); how != Full {
			t.Errorf("%s: got server %d, %d, want Full", kind, i, how)
		}
		for i, want := range []bool{true, true, false} {
			if p.Wait() != want {
				t.Errorf("%s: the queue with 2 places accepts request %d: %v", kind, i, !want)
			}
		}
		p.Leave()
		p.Done(1, Good, 0)
		if i := pick(t, k, 0, 0, 0); i != 1 || !p.Wait() {
			t.Errorf("%s: got server %d, want the server with a free connection, and then a place in the queue", kind, i)
		}
	}
}

func TestRetryAvoidsFailedServer(t *testing.T) {
	for _, kind := range []distconf.Balance{distconf.LeastConn, distconf.RoundRobin, distconf.Hashed} {
		k := New(pool(kind, 1, 1), nil).Picker()
		for range 100 {
			if i, how := k.Pick(0, rand.Uint64(), rand.Uint64(), 0); i != 1 || how != Picked {
				t.Fatalf("%s: got %d, %d", kind, i, how)
			}
		}
		k = New(pool(kind, 1), nil).Picker()
		if i, how := k.Pick(0, 0, 0, 0); i != 0 || how != Picked {
			t.Errorf("%s: with one server: got %d, %d", kind, i, how)
		}
	}
}

func TestReloadKeepsActiveRequests(t *testing.T) {
	c := pool(distconf.Hashed, 1, 1)
	old := New(c, nil)
	i := pick(t, old.Picker(), 0, 0, 0)
	next := pool(distconf.Hashed, 1, 1, 1)
	slices.Reverse(next.Servers)
	p := New(next, old)
	if p.Active(2-i) != 1 {
		t.Error("the reload lost the active request")
	}
	old.Done(i, Good, 0)
	if p.Active(2-i) != 0 {
		t.Error("the request is still active after Done")
	}
	if total := p.total.Load(); total != 0 {
		t.Errorf("%d active requests, want 0", total)
	}
}

func TestConcurrentLoops(t *testing.T) {
	c := pool(distconf.LeastConn, 1, 2, 3)
	for i := range c.Servers {
		c.Servers[i].MaxConnections = 2
	}
	p := New(c, nil)
	var wg sync.WaitGroup
	for loop := range 4 {
		wg.Go(func() {
			k, rng := p.Picker(), rand.New(rand.NewPCG(uint64(loop), 0))
			for n := range 20_000 {
				now := time.Duration(n) * time.Millisecond
				i, how := k.Pick(now, rng.Uint64(), rng.Uint64(), -1)
				if how != Picked {
					continue
				}
				if n := p.Active(i); n > 2+4 { // others may be about to release theirs
					t.Errorf("server %d has %d requests", i, n)
				}
				p.Done(i, Result(rng.IntN(3)), now)
			}
		})
	}
	wg.Wait()
	for i := range c.Servers {
		if n := p.Active(i); n != 0 {
			t.Errorf("server %d still has %d requests", i, n)
		}
	}
}

func BenchmarkPick(b *testing.B) {
	for _, kind := range []distconf.Balance{distconf.LeastConn, distconf.RoundRobin, distconf.Hashed} {
		b.Run(string(kind), func(b *testing.B) {
			k := New(pool(kind, 1, 2, 3, 1, 2, 3, 1, 2, 3, 1), nil).Picker()
			b.ReportAllocs()
			for b.Loop() {
				i, _ := k.Pick(0, rand.Uint64(), rand.Uint64(), -1)
				k.pool.Done(i, Good, 0)
			}
		})
	}
}

// The first server has 20 requests that do not end, and the others respond at once.
func TestLeastConnAvoidsTheBusiestServer(t *testing.T) {
	for _, c := range []struct {
		name        string
		weights     []int
		least, most int // of 1,000 requests, for the first server
	}{
		{name: "two servers", weights: []int{1, 1}},
		{name: "three servers", weights: []int{1, 1, 1}},
		{name: "it has more weight", weights: []int{3, 1}},
		{name: "a canary keeps its small share", weights: []int{99, 1}, least: 960, most: 995},
		{name: "no other server", weights: []int{1, 0}, least: 1000, most: 1000},
	} {
		t.Run(c.name, func(t *testing.T) {
			k, rng, got := New(pool(distconf.LeastConn, c.weights...), nil).Picker(), rand.New(rand.NewPCG(1, 2)), 0
			for range 20 {
				k.Keep(0, 0)
			}
			for range 1000 {
				i := pick(t, k, 0, rng.Uint64(), 0)
				k.pool.Done(i, Good, 0)
				if i == 0 {
					got++
				}
			}
			if got < c.least || got > c.most {
				t.Errorf("it got %d requests, want %d to %d", got, c.least, c.most)
			}
		})
	}
}
