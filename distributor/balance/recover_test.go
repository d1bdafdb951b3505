package balance

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// eject fails requests to a server until the pool ejects it.
func eject(p *Pool, server int, now time.Duration) {
	for range p.config.MaxFails {
		p.servers[server].active.Add(1)
		p.total.Add(1)
		p.Done(server, Failed, now)
	}
}

// picked returns how many of n concurrent requests each server gets.
func picked(k *Picker, now time.Duration, n int) map[int]int {
	out := map[int]int{}
	for range n {
		i, _ := k.Pick(now, rand.Uint64(), rand.Uint64(), -1)
		out[i]++
	}
	return out
}

var kinds = []distconf.Balance{distconf.LeastConn, distconf.RoundRobin, distconf.Hashed}

func TestHealthCheckRestoresEjectedServer(t *testing.T) {
	for _, kind := range kinds {
		p := New(pool(kind, 1, 1), nil)
		eject(p, 0, 0)
		p.SetUp(0, false)
		p.SetUp(0, true)
		k := p.Picker()
		for range 100 {
			i := pick(t, k, time.Second, rand.Uint64(), rand.Uint64())
			p.Done(i, Good, time.Second)
		}
		if got := picked(k, time.Second, 100); got[0] < 20 {
			t.Errorf("%s: after successful health checks, the server got %d of 100 concurrent requests", kind, got[0])
		}
	}
}

// Requests from before the ejection do not prevent the trial of a server.
func TestTrialWithActiveRequests(t *testing.T) {
	for _, kind := range kinds {
		p := New(pool(kind, 1, 1), nil)
		k := p.Picker()
		if got := picked(k, 0, 20); got[0] == 0 {
			t.Fatalf("%s: got %v", kind, got)
		}
		before := p.Active(0)
		eject(p, 0, 0)
		if picked(k, 11*time.Second, 50); p.Active(0) != before+1 {
			t.Errorf("%s: the server got %d requests, want one at a time", kind, p.Active(0)-before)
		}
	}
}

// A long request, such as a database connection, counts as a success as soon as it is answered.
func TestLongTrialIsASuccess(t *testing.T) {
	for _, kind := range kinds {
		c := pool(kind, 1, 1)
		c.ConnectTimeout, c.Timeout = 5*time.Second, time.Minute
		p := New(c, nil)
		k := p.Picker()
		eject(p, 0, 0)
		if got := picked(k, 11*time.Second, 50); got[0] != 1 {
			t.Errorf("%s: the server got %d requests, want one at a time", kind, got[0])
		}
		p.Answered(0, Attempt{Began: 11 * time.Second}, 12*time.Second)
		if got := picked(k, 72*time.Second, 100); got[0] < 20 {
			t.Errorf("%s: a minute later the server got %d of 100 requests", kind, got[0])
		}
	}
}

func TestAllServersOnTrial(t *testing.T) {
	for _, kind := range kinds {
		c := pool(kind, 1)
		c.Servers[0].MaxConnections = 8
		p := New(c, nil)
		eject(p, 0, 0)
		if got := picked(p.Picker(), time.Second, 10); got[0] != 8 {
			t.Errorf("%s: the only server got %d of 10 requests, want 8, its limit", kind, got[0])
		}
	}
}

// Results of requests that began before a reload count as well.
func TestResultsFromBeforeReload(t *testing.T) {
	c := pool(distconf.RoundRobin, 1, 1)
	old := New(c, nil)
	p := New(c, old)
	k := p.Picker()
	picked(k, 0, 2)
	eject(old, 0, 0)
	if got := picked(k, time.Second, 10); got[0] != 0 {
		t.Errorf("a server that has failed got %d of 10 requests", got[0])
	}
	old.SetUp(1, false)
	p.SetUp(1, false)
	if got := picked(k, time.Second, 10); got[1] != 0 {
		t.Errorf("a server that is down got %d of 10 requests", got[1])
	}
}

func TestReloadChangesMaxFails(t *testing.T) {
	many := pool(distconf.RoundRobin, 1, 1)
	many.MaxFails = 100
	old := New(many, nil)
	for range 50 {
		old.servers[0].active.Add(1)
		old.Done(0, Failed, 0)
	}
	few := New(pool(distconf.RoundRobin, 1, 1), old)
	few.servers[0].active.Add(1)
	few.Done(0, Failed, 0)
	if got := picked(few.Picker(), 0, 10); got[0] != 0 {
		t.Errorf("after 51 failures with max_fails: 3, a server got %d of 10 requests", got[0])
	}
	never := pool(distconf.RoundRobin, 1, 1)
	never.MaxFails = 0
	p := New(never, few)
	if got := picked(p.Picker(), 0, 10); got[0] != 5 || p.State(0, 0) != "up" {
		t.Errorf("with max_fails: 0 a server got %d of 10 requests, and is %s", got[0], p.State(0, 0))
	}
}

// If two servers are restarted one after another, the first may be available before its health checks succeed or fail_timeout ends.
func TestFailedRequestIsRetriedOnAnyOtherServer(t *testing.T) {
	for _, kind := range kinds {
		for how, leaveOut := range map[string]func(*Pool){
			"down":   func(p *Pool) { p.SetUp(0, false) },
			"failed": func(p *Pool) { eject(p, 0, 0) },
		} {
			p := New(pool(kind, 1, 1, 0), nil)
			leaveOut(p)
			k := p.Picker()
			if i, _ := k.Pick(1, rand.Uint64(), rand.Uint64(), -1); i != 1 {
				t.Errorf("%s, %s: a new request goes to server %d, want 1", kind, how, i)
			}
			if i, _ := k.Pick(1, rand.Uint64(), rand.Uint64(), 1); i != 0 {
				t.Errorf("%s, %s: a request that failed at server 1 goes to server %d, want 0", kind, how, i)
			}
		}
	}
}

// The last attempt of a request goes to a server that has not failed it, to a healthy one if possible, otherwise to an ejected one.
func TestLastAttempt(t *testing.T) {
	for _, kind := range kinds {
		p := New(pool(kind, 1, 1, 1, 1), nil)
		k := p.Picker()
		eject(p, 2, 0)
		for range 20 {
			if i, outcome := k.Last(1, rand.Uint64(), rand.Uint64(), []int{0, 1}); i != 3 || outcome != Picked {
				t.Errorf("%s: got server %d, want 3, which is healthy", kind, i)
			}
		}
		if i, _ := k.Last(1, rand.Uint64(), rand.Uint64(), []int{0, 1, 3}); i != 2 {
			t.Errorf("%s: got server %d, want 2, which is ejected", kind, i)
		}
	}
}

func TestEjectionsAreReported(t *testing.T) {
	p := New(pool(distconf.RoundRobin, 1, 1), nil)
	var events []string
	p.Ejected = func(server int, d time.Duration) { events = append(events, fmt.Sprint("ejected ", server, " for ", d)) }
	p.Restored = func(server int) { events = append(events, fmt.Sprint("restored ", server)) }
	eject(p, 1, 0)
	eject(p, 1, 0)
	p.count(1)
	p.Done(1, Good, p.config.FailTimeout+1)
	if got, want := fmt.Sprint(events), fmt.Sprintf("[ejected 1 for %s restored 1]", p.config.FailTimeout); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
