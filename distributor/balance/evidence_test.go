package balance

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// traffic sends 100 requests per second at random times to a pool of four servers with default settings.
type traffic struct {
	*Pool
	picker    *Picker
	rng       *rand.Rand
	now       time.Duration
	ejections int
}

func newTraffic(kind distconf.Balance) *traffic {
	c := pool(kind, 1, 1, 1, 1)
	c.AdaptiveEjection, c.Timeout = true, time.Minute
	x := &traffic{Pool: New(c, nil), rng: rand.New(rand.NewPCG(1, 2))}
	x.picker, x.Ejected = x.Picker(), func(int, time.Duration) { x.ejections++ }
	x.run(time.Second, Refused, nothing)
	return x
}

func nothing(int, Origin) bool { return false }

// run returns the number of requests of each server. There are three clients and three URLs.
func (x *traffic) run(d time.Duration, f Fault, fails func(server int, o Origin) bool) (got [4]int) {
	for end := x.now + d; x.now < end; {
		x.now += 1 + time.Duration(x.rng.ExpFloat64()*float64(10*time.Millisecond))
		url := x.rng.Uint32N(3)
		a := Attempt{Origin{x.rng.Uint32N(3), url, url}, x.now}
		i, _ := x.picker.PickFor(x.now, x.rng.Uint64(), x.rng.Uint64(), -1, a.Origin)
		got[i]++
		if fails(i, a.Origin) {
			x.Fail(i, f, a, x.now)
		} else {
			x.Answered(i, a, x.now)
		}
		x.Done(i, Ended, x.now)
	}
	return got
}

func TestOneClientOrURLEjectsNothing(t *testing.T) {
	for _, kind := range kinds {
		for part := range len(Origin{}) {
			x := newTraffic(kind)
			x.run(time.Minute, Unanswered, func(_ int, o Origin) bool { return o[part] == 0 })
			if x.ejections > 0 {
				t.Errorf("%s, part %d of the origin: %d ejections", kind, part, x.ejections)
			}
		}
	}
}

func TestEjectionEndsWithItsCause(t *testing.T) {
	const slow = 11 * time.Second
	for _, kind := range kinds {
		for f, within := range map[Fault]time.Duration{Refused: time.Second, Unreachable: slow, Unanswered: slow, Doubtful: slow} {
			x := newTraffic(kind)
			got := x.run(5*time.Minute, f, func(i int, _ Origin) bool { return i > 0 })
			if most := slices.Max(got[1:]); most > 700 || f != Refused && most > 100 {
				t.Errorf("%s, fault %d: three servers that answer nothing got %v", kind, f, got)
			}
			x.run(within, f, nothing)
			if got := x.run(time.Second, f, nothing); slices.Min(got[:]) < 10 {
				t.Errorf("%s, fault %d: %s after their recovery, the servers got %v", kind, f, within, got)
			}
		}
	}
}

func TestFloorProtectsServersThatAnswer(t *testing.T) {
	for minServers, want := range map[int]int{0: 2, 3: 3} {
		x := newTraffic(distconf.RoundRobin)
		x.config.MinServers = minServers
		x.run(time.Minute, Unanswered, func(int, Origin) bool {
			if n := len(x.usable.Load().servers); n < want {
				t.Fatalf("min_servers %d: %d servers are left after %s", minServers, n, x.now)
			}
			return x.rng.IntN(2) == 0
		})
		if x.ejections == 0 {
			t.Errorf("min_servers %d: no server was ejected above the floor", minServers)
		}
	}
}

func TestClientsThatGiveUpOnAllServersEjectNone(t *testing.T) {
	x := newTraffic(distconf.LeastConn)
	x.run(time.Minute, Doubtful, func(int, Origin) bool { return true })
	if x.ejections > 0 {
		t.Errorf("%d ejections", x.ejections)
	}
}

func TestQuietServerKeepsTheSessionsOfOthers(t *testing.T) {
	x, now := newTraffic(distconf.LeastConn), time.Hour
	failing, other, third := Origin{7, 7, 7}, Origin{8, 8, 8}, Origin{9, 9, 9}
	for range 6 {
		x.Fail(0, Unanswered, Attempt{failing, now}, now)
	}
	if x.picker.KeepFor(now, 0, failing) != Down || x.picker.KeepFor(now, 0, other) != Picked {
		t.Error("only the session of the failing client must move")
	}
	x.Fail(0, Unanswered, Attempt{other, now}, now)
	if x.picker.KeepFor(now, 0, third) != Down {
		t.Error("the server keeps its sessions although it fails everybody")
	}
}

func TestServerThatFailsFastGetsOnlyItsShare(t *testing.T) {
	for _, kind := range kinds {
		for _, limit := range []int{0, 4} {
			c := pool(kind, 1, 1)
			c.Servers[1].MaxConnections = limit
			p, rng, failed := New(c, nil), rand.New(rand.NewPCG(1, 2)), 0
			k, queue := p.Picker(), p.Picker()
			queue.Queued = true
			for range 1000 {
				i, outcome := k.Pick(0, rng.Uint64(), rng.Uint64(), -1)
				if outcome == Full {
					i, _ = queue.Pick(0, rng.Uint64(), rng.Uint64(), -1)
				}
				if i == 0 {
					failed++
					p.Rate(0, true)
					p.Done(0, Ended, 0)
				}
			}
			if failed < 440 || failed > 560 {
				t.Errorf("%s, max_connections %d: it got %d of 1,000 requests", kind, limit, failed)
			}
		}
	}
}

func TestRoundRobinStartsAnywhere(t *testing.T) {
	p, rng := New(pool(distconf.RoundRobin, 1, 1, 2), nil), rand.New(rand.NewPCG(1, 2))
	var got [3]int
	for range 1000 {
		got[pick(t, p.Picker(), 0, rng.Uint64(), 0)]++
	}
	if min(got[0], got[1], got[2]/2) < 210 {
		t.Errorf("the first requests after reloads went to %v", got)
	}
}

func TestOnlyTheBeginningOfAnOutageIsBridged(t *testing.T) {
	const began = 1000 * time.Hour
	p := New(pool(distconf.LeastConn, 1), nil)
	if first, later := p.Outage(began), p.Outage(began+time.Minute); first != began+queueTimeout || later != first {
		t.Errorf("requests wait until %s and %s", first, later)
	}
	p.Accepted(0, 2*began)
	if until := p.Outage(3 * began); until != 3*began+queueTimeout {
		t.Errorf("in the next outage, they wait until %s", until)
	}
	p.Accepted(0, 4*began)
	p.SetUp(0, false)
	if until := p.Outage(5 * began); until > began {
		t.Errorf("long after the checks have failed, they wait until %s", until)
	}
	p.config.FailClosed = true
	if until := p.Outage(0); until != 0 {
		t.Errorf("with fail_closed, they wait until %s", until)
	}
}

func TestOnlyUnansweredRequestsHoardDescriptors(t *testing.T) {
	p := New(pool(distconf.LeastConn, 1), nil)
	picked(p.Picker(), 0, 100)
	p.Answered(0, Attempt{}, time.Second)
	quiet := p.Hoards(100, time.Hour)
	picked(p.Picker(), 0, 51)
	if busy, hung := p.Hoards(100, time.Second), p.Hoards(100, time.Hour); quiet || busy || !hung {
		t.Errorf("with idle tunnels: %t; busy: %t; hung: %t", quiet, busy, hung)
	}
}

func TestWaitingRequestsSpreadAfterAJointRestart(t *testing.T) {
	x := newTraffic(distconf.RoundRobin)
	x.run(time.Second, Refused, func(int, Origin) bool { return true })
	x.Accepted(0, x.now)
	if got := picked(x.picker, x.now, 100); got[0] != 25 {
		t.Errorf("got %v", got)
	}
}

func TestQuietServerStaysAvailableToOthers(t *testing.T) {
	for _, kind := range kinds {
		x, now := newTraffic(kind), time.Hour
		failing, other := Origin{7, 7, 7}, Origin{8, 8, 8}
		home := pick(t, x.picker, now, 1, 1)
		for range 3 {
			x.Fail(home, Unanswered, Attempt{failing, now}, now)
		}
		moved, _ := x.picker.PickFor(now, 1, 1, -1, failing)
		if kept, _ := x.picker.PickFor(now, 1, 1, -1, other); moved == home || kept != home {
			t.Errorf("%s: after failures of server %d, their client got %d, and another one %d", kind, home, moved, kept)
		}
	}
}

// An API has one URL, and a monitor occasionally requests another.
func TestRareRequestsDoNotProtectADeadServer(t *testing.T) {
	x, failed := newTraffic(distconf.RoundRobin), 0
	x.Answered(0, Attempt{Origin{9, 7, 7}, x.now}, x.now)
	for now := x.now + time.Second; x.ejections == 0; now += 10 * time.Millisecond {
		a := Attempt{Origin{x.rng.Uint32(), 7, 7}, now}
		x.Answered(1, a, now)
		x.Fail(0, Unanswered, a, now)
		failed++
	}
	if failed > manyFailures {
		t.Errorf("the server was ejected after %d failures", failed)
	}
}

func TestOverloadAdvancesTrials(t *testing.T) {
	x := newTraffic(distconf.RoundRobin)
	x.run(7*time.Second, Unreachable, func(i int, _ Origin) bool { return i == 0 })
	if got := x.run(time.Second, Doubtful, nothing); got[0] > 0 {
		t.Fatalf("the server is not ejected: %v", got)
	}
	if got := x.run(2*time.Second, Doubtful, func(i int, _ Origin) bool { return i > 0 && x.rng.IntN(5) == 0 }); got[0] < 10 {
		t.Errorf("while clients gave up, the servers got %v", got)
	}
}

func TestPairReturnsTogether(t *testing.T) {
	c := pool(distconf.RoundRobin, 1, 1)
	c.AdaptiveEjection = true
	p := New(c, nil)
	for i := range 6 {
		p.Fail(i%2, Refused, Attempt{}, time.Second)
	}
	p.Accepted(0, time.Second)
	if got := picked(p.Picker(), time.Second, 100); got[0] != 50 {
		t.Errorf("got %v", got)
	}
}

func TestRestartOfAllMembersIsBridged(t *testing.T) {
	empty, before := pool(distconf.LeastConn), time.Since(started)
	p := New(empty, New(empty, New(pool(distconf.LeastConn, 1), nil)))
	if until := p.Outage(before+time.Hour) - queueTimeout; until < before || until > time.Since(started) {
		t.Errorf("the members left at %s, but the outage began at %s", before, until)
	}
	if until := New(empty, nil).Outage(before); until != 0 {
		t.Errorf("in a pool that never had servers, requests wait until %s", until)
	}
}

func TestFailClosedBridgesAnEmptyPool(t *testing.T) {
	full, empty, before := pool(distconf.LeastConn, 1), pool(distconf.LeastConn), time.Since(started)
	full.FailClosed, empty.FailClosed = true, true
	p := New(empty, New(full, nil))
	until := p.Outage(before)
	if returned := New(full, p).Outage(before); until != before+queueTimeout || returned != until {
		t.Errorf("from %s, requests wait until %s, and until %s for the first probe", before, until, returned)
	}
}

func TestTrialLeavesTrafficOnTheBackup(t *testing.T) {
	for _, kind := range kinds {
		for _, firstBackupHangs := range []bool{false, true} {
			c := pool(kind, 1, 1)
			c.AdaptiveEjection, c.Timeout, c.OneBackup = true, time.Minute, firstBackupHangs
			c.Servers[0].Backup, c.Servers[1].Backup, c.Servers[1].Order = firstBackupHangs, true, 1
			p := New(c, nil)
			for i := range uint32(3) {
				p.Fail(0, Unanswered, Attempt{Origin: Origin{i, i, i}}, time.Minute)
			}
			for _, now := range []time.Duration{time.Hour, 2 * time.Hour} { // the route of the first trial has a long timeout
				if got := picked(p.Picker(), now, 100); got[0] != 1 || p.Picker().Keep(now, 1) != Picked || p.Picker().Keep(now, 0) != Down {
					t.Errorf("%s, %t: got %v, or sessions go to the hung server", kind, firstBackupHangs, got)
				}
			}
			p.Answered(0, Attempt{}, 2*time.Hour)
			if got := picked(p.Picker(), 2*time.Hour, 100); got[0] != 100 {
				t.Errorf("%s, %t: after the trial, got %v", kind, firstBackupHangs, got)
			}
		}
	}
}

func TestFailClosedBridgesWhileChecksPass(t *testing.T) {
	c := pool(distconf.LeastConn, 1)
	c.FailClosed = true
	p := New(c, nil)
	p.SetUp(0, true)
	if until := p.Outage(time.Hour); until != time.Hour+queueTimeout {
		t.Errorf("requests wait until %s", until)
	}
}

func TestServerThatAnswersKeepsItsKeys(t *testing.T) {
	x := newTraffic(distconf.Hashed)
	x.run(time.Minute, Unanswered, func(i int, _ Origin) bool { return i == 0 && x.rng.IntN(3) == 0 })
	if x.ejections > 0 {
		t.Errorf("%d ejections", x.ejections)
	}
}

func TestRetryNeedsAnotherServerAndAnEmptyQueue(t *testing.T) {
	c := pool(distconf.LeastConn, 1, 1)
	c.Queue = 1
	p := New(c, nil)
	p.Wait()
	queued := p.PickRetry(0, 0, 0)
	p.Leave()
	free := p.PickRetry(0, 0, 0)
	p.SetUp(1, false)
	if last := p.PickRetry(0, 0, 0); queued != -1 || free != 1 || last != -1 {
		t.Errorf("with a queue: %d; without: %d; without another server: %d", queued, free, last)
	}
}

// failRequests lets three requests of different clients and URLs fail at the current time.
func (x *traffic) failRequests(server int, f Fault, age time.Duration) {
	for i := range uint32(3) {
		x.Fail(server, f, Attempt{Origin{i + 5, i + 5, i + 5}, x.now - age}, x.now)
	}
}

func TestOldRequestsAreNoEvidence(t *testing.T) {
	x := newTraffic(distconf.RoundRobin)
	x.failRequests(0, Unanswered, time.Second) // it has responded since
	x.failRequests(1, Refused, 0)
	x.Answered(1, Attempt{Began: x.now - time.Second}, x.now) // it is shutting down
	if got := picked(x.picker, x.now, 30); got[0] != 10 || got[1] != 0 {
		t.Errorf("got %v", got)
	}
}

func TestServerThatJustAnsweredRemainsUseful(t *testing.T) {
	x := newTraffic(distconf.RoundRobin)
	x.failRequests(0, Unanswered, 0)
	if x.ejections != 1 || x.picker.Keep(x.now, 0) != Picked {
		t.Error("the server must be ejected, but keep its sessions")
	}
	x.SetUp(1, false)
	x.SetUp(2, false)
	if got := picked(x.picker, x.now, 30); got[0] == 0 {
		t.Errorf("below the floor, got %v", got)
	}
}

func TestHungServerGetsNoExtraRequests(t *testing.T) {
	x := newTraffic(distconf.RoundRobin)
	x.now += time.Minute
	x.failRequests(0, Unanswered, 0)
	x.Overloaded(x.now)
	if got := picked(x.picker, x.now, 30); got[0] != 0 {
		t.Errorf("after one client has given up, got %v", got)
	}
	for i := range 3 {
		x.failRequests(i+1, Refused, 0)
	}
	x.Accepted(1, x.now)
	if got := picked(x.picker, x.now, 30); got[0] != 1 {
		t.Errorf("after a restart of the others, got %v", got)
	}
}

func TestOutageIsBridgedForTheQueueTimeout(t *testing.T) {
	for keys, want := range map[string]time.Duration{
		"":                     5 * time.Second,
		"queue_timeout: 1s, ":  time.Second,
		"queue_timeout: 8s, ":  8 * time.Second,
		"queue_timeout: 10m, ": 10 * time.Second,
	} {
		if got := poolFrom(t, keys+"real_servers: [10.0.0.1]").Outage(time.Hour) - time.Hour; got != want {
			t.Errorf("%q: requests wait for %s, want %s", keys, got, want)
		}
	}
}

// Server 0 has failed the request, and 3 is a backup. Without a reason against it, the choice is 1.
func TestServerForARetry(t *testing.T) {
	fails := func(p *Pool, i int) { p.Fail(i, Unanswered, Attempt{Origin{1, 1, 1}, time.Second}, time.Second) }
	for name, c := range map[string]struct {
		change func(p *Pool)
		want   int
	}{
		"all are healthy":         {func(*Pool) {}, 1},
		"one has just failed":     {func(p *Pool) { fails(p, 1) }, 2},
		"both have just failed":   {func(p *Pool) { fails(p, 1); fails(p, 2) }, 1},
		"one has many errors":     {func(p *Pool) { p.servers[1].errorRate.Store(allErrors) }, 2},
		"only the backup is left": {func(p *Pool) { p.SetUp(1, false); p.SetUp(2, false) }, 3},
	} {
		servers := pool(distconf.RoundRobin, 1, 1, 1, 1)
		servers.Servers[3].Backup = true
		p := New(servers, nil)
		c.change(p)
		if got := p.PickRetry(time.Second, 0, 0); got != c.want {
			t.Errorf("%s: got server %d, want %d", name, got, c.want)
		}
	}
}

func TestBudgetForFailedRetries(t *testing.T) {
	for requests, want := range map[int]int{0: 20, 100: 30, 10_000: 100} {
		p, retries := New(pool(distconf.RoundRobin, 1, 1), nil), 0
		for range requests {
			p.CountRetriable()
		}
		for range 200 {
			if i := p.PickRetry(0, 0, 0); i >= 0 {
				p.Done(i, Ended, 0)
				retries++
			}
		}
		if retries != want {
			t.Errorf("after %d requests, got %d retries, want %d", requests, retries, want)
		}
	}
}
