package balance

import (
	"slices"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

func sessionPool(servers, limit int) *distconf.Pool {
	c := pool(distconf.Hashed, slices.Repeat([]int{1}, servers)...)
	c.Hash = distconf.Hash{By: distconf.ByHeader, Factor: distconf.NoBalanceLimit}
	for i := range c.Servers {
		c.Servers[i].MaxConnections = limit
	}
	return c
}

func TestLoadMovesNoSession(t *testing.T) {
	for _, n := range []int{3, 1000} {
		for _, queue := range []int{0, 10} {
			c := sessionPool(n, 0)
			c.Queue = queue
			k := New(c, nil).Picker()
			home := pick(t, k, 0, 0, 42)
			for range 100 {
				if got := pick(t, k, 0, 0, 42); got != home {
					t.Fatalf("%d servers, queue %d: got server %d after %d", n, queue, got, home)
				}
			}
		}
	}
}

func TestSessionWaitsForItsServer(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*distconf.Pool)
		waits  bool
	}{
		"a session": {func(*distconf.Pool) {}, true},
		"a path":    {func(c *distconf.Pool) { c.Hash.By = distconf.ByPath }, false},
		"a bound":   {func(c *distconf.Pool) { c.Hash.Factor = 150 }, false},
		"no queue":  {func(c *distconf.Pool) { c.Queue = 0 }, false},
	} {
		config := sessionPool(3, 1)
		c.change(config)
		k := New(config, nil).Picker()
		home := pick(t, k, 0, 0, 42)
		if i, outcome := k.Pick(0, 0, 42, -1); (outcome == Full) != c.waits || (i == home) != c.waits {
			t.Errorf("%s: got server %d after %d, and outcome %d", name, i, home, outcome)
		}
	}
}

func TestRequestsWithoutAKeyTakeTurns(t *testing.T) {
	k, got := New(sessionPool(4, 0), nil).Picker(), make([]int, 4)
	for range 40 {
		i, _ := k.PickFor(0, 0, NoKey, -1, Origin{})
		got[i]++
	}
	if !slices.Equal(got, []int{10, 10, 10, 10}) {
		t.Errorf("got %v", got)
	}
}
