package passwords

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/distributor/internal/fair"
)

// gatedChecker returns a checker that runs one check at a time. Each waits until gate is closed, and accepts any password of ann.
func gatedChecker() (c *Checker, u *Users, gate chan struct{}) {
	c, gate = NewChecker(), make(chan struct{})
	c.queue = fair.New(1)
	return c, &Users{by: map[string]user{"ann": {match: func(string) bool { <-gate; return true }}}}, gate
}

func TestCachedResultsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, u, gate := gatedChecker()
		close(gate)
		for _, step := range []struct {
			after time.Duration
			want  Result
		}{{0, Pending}, {remember - time.Second, Good}, {time.Second, Pending}} {
			synctest.Sleep(step.after)
			if got := c.Check(u, "ann", "a", func(Result) {}); got != step.want {
				t.Errorf("after %s more: got %d, want %d", step.after, got, step.want)
			}
			synctest.Wait()
		}
	})
}

func TestLimitsOfWaitingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, u, gate := gatedChecker()
		for range maxQueue {
			c.Check(u, "ann", "running", func(Result) {})
		}
		if got := c.Check(u, "ann", "running", func(Result) {}); got != Busy {
			t.Errorf("beyond the limit for one check: got %d", got)
		}
		late := make(chan Result, 1)
		c.Check(u, "ann", "queued", func(r Result) { late <- r })
		synctest.Sleep(maxWait + time.Second)
		close(gate)
		if got := <-late; got != Busy {
			t.Errorf("after too long a wait: got %d", got)
		}
	})
}

func TestCancelOnlyWithdrawsItsOwnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, u, gate := gatedChecker()
		var got []string
		start := func(password, request string) (cancel func()) {
			_, cancel = c.CheckFor(netip.Addr{}, u, "ann", password, func(Result) { got = append(got, request) })
			synctest.Wait()
			return cancel
		}
		start("running", "first")() // too late to stop the check
		if len(c.running) != 1 {
			t.Fatal("the running check is forgotten")
		}
		start("running", "second")
		start("queued", "third")
		start("queued", "fourth")()
		start("alone", "fifth")()
		if len(c.running) != 2 {
			t.Errorf("%d checks run or wait, want 2", len(c.running))
		}
		close(gate)
		synctest.Wait()
		if want := []string{"second", "third"}; !slices.Equal(got, want) {
			t.Errorf("%q got a result, want %q", got, want)
		}
	})
}

func TestFullCacheDropsExpiredResultsOrOneOther(t *testing.T) {
	c, now := NewChecker(), time.Now()
	for i := range maxKnown + 1 {
		c.remember(digest{byte(i), byte(i >> 8)}, now)
	}
	if len(c.known) != maxKnown {
		t.Errorf("%d results are cached, want %d", len(c.known), maxKnown)
	}
	c.remember(digest{2: 1}, now.Add(2*remember))
	if len(c.known) != 1 {
		t.Errorf("%d results are cached after all others have expired", len(c.known))
	}
}
