package proxy

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// stagedTrip is a round trip in a real pool, with neither a client nor a connection, so that a test can put it into any state. It begins
// as a complete GET on a new connection.
type stagedTrip struct {
	roundTrip
	stagedEnds
	connects int
}

// stagedEnds is the requester and the upstream of a [stagedTrip].
type stagedEnds struct {
	requester
	upstream
	conn   *loop.Conn
	failed *failure
}

func (e *stagedEnds) roundTripFailed(f failure) { e.failed = &f }
func (e *stagedEnds) requestDrained()           {}
func (e *stagedEnds) connected() bool           { return true }
func (e *stagedEnds) socket() *loop.Conn        { return e.conn }
func (e *stagedEnds) abort(message.ResetCode)   {}

func (x *stagedTrip) connect() (opened bool, err error) {
	x.connects++
	x.up = &x.stagedEnds
	return true, nil
}

func stageTrip(w *worker) *stagedTrip {
	x := new(stagedTrip)
	x.aim(&client{w: w}, w.site, 0, new(route.Request))
	x.owner, x.record, x.roundTrip.requester = x, new(record), &x.stagedEnds
	x.safe, x.ended, x.repeatable = true, true, true
	x.touch()
	x.begin()
	return x
}

// onTrip calls a function with a new trip, on the loop of a proxy.
func onTrip(t *testing.T, p *Proxy, f func(x *stagedTrip)) {
	t.Helper()
	returned := false
	p.workers[0].memory.onEachLoop(func(w *worker) {
		x := stageTrip(w)
		defer x.stop()
		f(x)
		returned = true
	})
	if !returned {
		t.Error("the loop has recovered from a panic")
	}
}

// stagedPool returns a proxy with two servers, to which nothing connects.
func stagedPool(t *testing.T, keys string) *Proxy {
	t.Helper()
	p, _ := oneLoop(t, "", "{name: a, port: 1, max_fails: 0, real_servers: [127.0.0.1, 127.0.0.2]"+keys+"}", "{pool: a}")
	return p
}

func asStaged(*stagedTrip) {}

func TestWhatFollowsAFailedAttempt(t *testing.T) {
	t.Parallel()
	refused, timedOut := failure{cause: causeUnreachable, err: unix.ECONNREFUSED}, failure{cause: causeUnreachable, err: errUnreachable}
	noFiles, reset := failure{cause: causeUnreachable, err: unix.EMFILE}, failure{cause: causeBrokenOff, suspicious: true}
	excused := refused
	excused.excused = true
	lastTry, onTrial := func(x *stagedTrip) { x.tries = attempts }, func(x *stagedTrip) { x.onTrial = true }
	for name, c := range map[string]struct {
		f      failure
		change func(x *stagedTrip)
		want   string
	}{
		"refused":              {refused, asStaged, "retry blamed unreachable avoided excluded"},
		"reported already":     {excused, asStaged, "retry unreachable avoided excluded"},
		"on the last try":      {refused, lastTry, "blamed unreachable waits"},
		"not repeatable":       {refused, func(x *stagedTrip) { x.repeatable = false }, "blamed unreachable fails"},
		"on trial":             {refused, onTrial, "retry blamed unreachable trial"},
		"on trial, but silent": {timedOut, onTrial, "retry blamed unreachable avoided excluded"},
		"after too many trials": {refused, func(x *stagedTrip) { x.onTrial, x.trials = true, maxTrials },
			"retry blamed unreachable avoided excluded"},
		"no files":              {noFiles, asStaged, "retry"},
		"no files, at last":     {noFiles, lastTry, "fails"},
		"an idle one is closed": {failure{cause: causeBrokenOff}, asStaged, "retry"},
		"the same when pinned":  {failure{cause: causeBrokenOff}, func(x *stagedTrip) { x.pinned = true }, "retry"},
		"a graceful shutdown":   {failure{cause: causeUnprocessed}, asStaged, "retry avoided"},
		"a reset":               {reset, asStaged, "retry blamed avoided"},
		"a reset of a session":  {reset, func(x *stagedTrip) { x.keep = x.member }, "retry blamed"},
	} {
		onTrip(t, stagedPool(t, ""), func(x *stagedTrip) {
			c.change(x)
			trials := x.trials
			retry := x.recordFailure(c.f, x.repeatable)
			got := ""
			for _, effect := range []struct {
				word string
				is   bool
			}{
				{"retry", retry}, {"blamed", x.balancer().Status(0).Servers[x.member].Failures > 0}, {"unreachable", x.unreachableSince != 0},
				{"trial", x.trials > trials}, {"avoided", x.avoid == x.member}, {"excluded", x.failures > 0},
				{"waits", x.waiter != nil}, {"fails", x.stagedEnds.failed != nil},
			} {
				if effect.is {
					got += " " + effect.word
				}
			}
			if got != " "+c.want {
				t.Errorf("%s: got%s, want %s", name, got, c.want)
			}
		})
	}
}

func TestFailureFreesItsServerForTheQueue(t *testing.T) {
	t.Parallel()
	p, _ := oneLoop(t, "", "{name: a, port: 1, real_servers: [{address: 127.0.0.1, max_connections: 1}]}", "{pool: a}")
	var waiting *stagedTrip
	onTrip(t, p, func(x *stagedTrip) {
		waiting = stageTrip(x.client.w)
		x.recordFailure(failure{cause: causeInvalid}, false)
	})
	p.workers[0].memory.onEachLoop(func(*worker) {
		if waiting.waiter != nil && waiting.waiter.lane != nil {
			t.Error("the next request has no server")
		}
		waiting.stop()
	})
}

func TestWhetherAFailedRequestIsRepeated(t *testing.T) {
	t.Parallel()
	brokenOff, unprocessed, invalid := failure{cause: causeBrokenOff}, failure{cause: causeUnprocessed}, failure{cause: causeInvalid}
	allowed := func(x *stagedTrip) { x.allowRetry(new(message.Request)) }
	other, _ := oneLoop(t, "", localPool("b", "2", ""), "{pool: b}")
	const repeated, elsewhere, outlasted = causes, causes + 1, causes + 2 // instead of the cause that the client gets
	for name, c := range map[string]struct {
		keys   string
		f      failure
		change func(x *stagedTrip)
		want   cause
	}{
		"a reused connection":      {"", brokenOff, func(x *stagedTrip) { x.reused = true }, repeated},
		"the body is incomplete":   {"", brokenOff, func(x *stagedTrip) { x.reused, x.ended = true, false }, causeBrokenOff},
		"the response has begun":   {"", brokenOff, func(x *stagedTrip) { x.reused, x.processed = true, true }, causeBrokenOff},
		"the response is complete": {"", brokenOff, func(x *stagedTrip) { x.responded = true }, outlasted},
		"single_request":           {"", brokenOff, func(x *stagedTrip) { x.single = true }, repeated},
		"its client has left":      {"", brokenOff, func(x *stagedTrip) { x.single, x.abandoned = true, true }, causeBrokenOff},
		"not processed":            {"", unprocessed, asStaged, repeated},
		"the body was not kept":    {"", unprocessed, func(x *stagedTrip) { x.repeatable = false }, causeNotKept},
		"the copy is gone":         {"", brokenOff, func(x *stagedTrip) { x.reused, x.repeatable = true, false }, causeBrokenOff},

		"retry_on":                 {", retry_on: 502", brokenOff, allowed, elsewhere},
		"an ordinary retry is due": {", retry_on: 502", brokenOff, func(x *stagedTrip) { allowed(x); x.reused = true }, repeated},
		"an invalid response":      {", retry_on: [502, timeout]", invalid, allowed, causeInvalid},
		"an unsafe request":        {", retry_on: 502", brokenOff, func(x *stagedTrip) { x.safe = false; allowed(x) }, causeBrokenOff},
		"a private connection":     {", retry_on: 502", brokenOff, func(x *stagedTrip) { x.private = true; allowed(x) }, causeBrokenOff},
		"a mirrored request":       {", retry_on: 502", brokenOff, func(x *stagedTrip) { x.optional = true; allowed(x) }, causeBrokenOff},
		"its client has cancelled": {", retry_on: 502", brokenOff, func(x *stagedTrip) { allowed(x); x.left = true }, causeBrokenOff},
		"the pool is removed": {", retry_on: 502", brokenOff,
			func(x *stagedTrip) { allowed(x); x.client.w.site = other.current() }, causeBrokenOff},
		"the retry has responded": {"", invalid, func(x *stagedTrip) { x.retry, x.answered = retried, true }, causeInvalid},
	} {
		onTrip(t, stagedPool(t, c.keys), func(x *stagedTrip) {
			w, own := x.client.w, x.site
			defer func() { w.site = own }()
			c.change(x)
			x.upstreamFailed(c.f)
			got := outlasted
			switch {
			case x.stagedEnds.failed != nil:
				got = x.stagedEnds.failed.cause
			case x.retry == retried:
				got = elsewhere
			case x.connects > 1:
				got = repeated
			}
			if got != c.want {
				t.Errorf("%s: got %d, want %d", name, got, c.want)
			}
		})
	}
}

func TestRetryAfterAResetPrefersAnotherServer(t *testing.T) {
	t.Parallel()
	onTrip(t, stagedPool(t, ""), func(x *stagedTrip) {
		first := x.member
		x.reused = true
		x.upstreamFailed(failure{cause: causeBrokenOff, suspicious: true})
		if x.connects != 2 || x.avoid != first {
			t.Errorf("after %d connections, it avoids server %d instead of %d", x.connects, x.avoid, first)
		}
	})
}

func TestLastTryOfAnUnprocessedRequestHasItsOwnConnection(t *testing.T) {
	t.Parallel()
	onTrip(t, stagedPool(t, ""), func(x *stagedTrip) {
		for _, want := range []bool{false, true, true} {
			x.upstreamFailed(failure{cause: causeUnprocessed})
			if x.exclusive != want {
				t.Errorf("after %d connections, got %t", x.connects, x.exclusive)
			}
		}
	})
}

func TestPoolWithoutRetryOn(t *testing.T) {
	t.Parallel()
	onTrip(t, stagedPool(t, ""), func(x *stagedTrip) {
		x.allowRetry(new(message.Request))
		if x.worthKeeping(0) {
			t.Error("the request is kept")
		}
		x.retry = retried // before a reload removed the key
		if x.retryStatus(http.StatusServiceUnavailable) {
			t.Error("the request is sent again")
		}
	})
}

func TestWhichRequestsAreKept(t *testing.T) {
	t.Parallel()
	stream := func(passed int) func(x *stagedTrip) {
		return func(x *stagedTrip) { x.up, x.body.data = new(http2Upstream), make([]byte, passed) }
	}
	p := stagedPool(t, "")
	for name, c := range map[string]struct {
		change        func(x *stagedTrip)
		more          int // bytes
		crowded, want bool
	}{
		"retry_on":                     {func(x *stagedTrip) { x.retry = retryAllowed }, 0, false, true},
		"a reused connection":          {func(x *stagedTrip) { x.reused = true }, 0, false, true},
		"the same with a body":         {func(x *stagedTrip) { x.reused = true }, 1, false, false},
		"a large stream":               {stream(keepBody), 0, false, true},
		"a larger one":                 {stream(keepBody + 1), 0, false, false},
		"a small one, short of memory": {stream(keepBodyCrowded), 0, true, true},
		"a large one, short of memory": {stream(keepBodyCrowded + 1), 0, true, false},
	} {
		onTrip(t, p, func(x *stagedTrip) {
			if w := x.client.w; c.crowded {
				_, limit := w.Usage()
				defer w.Free(w.Lend(limit / 4))
			}
			c.change(x)
			if got := x.worthKeeping(c.more); got != c.want {
				t.Errorf("%s: got %t", name, got)
			}
		})
	}
}

func TestWhenAReceiptIsDue(t *testing.T) {
	t.Parallel()
	p := stagedPool(t, ", connect_timeout: 5s, timeout: 2s")
	for _, c := range []struct {
		reused, safe, body bool
		want               time.Duration
	}{
		{false, true, false, math.MaxInt64},
		{true, true, false, 5 * time.Second},
		{true, false, false, 2 * time.Second},
		{true, true, true, 2 * time.Second},
	} {
		onTrip(t, p, func(x *stagedTrip) {
			x.reused, x.safe, x.conn = c.reused, c.safe, new(loop.Conn)
			x.expectReceipt(&message.Request{Body: c.body})
			if got := x.receipt.nextCheck(x.client.w.Now()); got != c.want {
				t.Errorf("%+v: got %s", c, got)
			}
		})
	}
}

// The request cannot be repeated, and its host has ignored nothing.
func TestCheckOfAReceipt(t *testing.T) {
	t.Parallel()
	port, _, _ := vanishingServer(t, false)
	p, at := oneLoop(t, "", localPool("a", port, ""), "{pool: a}")
	if got := getOn(nettest.Dial(t, at), "/"); got != "200 0" {
		t.Fatalf("got %s", got)
	}
	polltest.Until(t, "the connection is idle", p.current().pools[0].Idle)
	for name, c := range map[string]struct {
		early, acknowledged, overdue bool
		awaited, touched             bool // afterwards
	}{
		"it is not due":           {early: true, acknowledged: true, awaited: true},
		"it has arrived":          {acknowledged: true},
		"the host is back":        {acknowledged: true, overdue: true, touched: true},
		"the host only delays it": {awaited: true},
	} {
		onTrip(t, p, func(x *stagedTrip) {
			x.conn, x.active = x.server.idle[0].socket(), 0
			x.receipt = receipt{due: x.client.w.Now(), overdue: c.overdue}
			if c.early {
				x.receipt.due += time.Second
			}
			if !c.acknowledged {
				x.receipt.offset = x.conn.Sent()
			}
			if handled := x.awaitReceipt(); handled || (x.receipt.due != 0) != c.awaited || (x.active != 0) != c.touched {
				t.Errorf("%s: got %t, %+v, and activity at %s", name, handled, x.receipt, x.active)
			}
		})
	}
}

// Otherwise the kernel would end the shared connection while a new one could still be opened.
func TestSilentHostOfAStreamGetsMoreTime(t *testing.T) {
	t.Parallel()
	port, _, _ := vanishingServer(t, false)
	p, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c, connect_timeout: 10s"), "{pool: a}")
	openStream(t, at)
	onTrip(t, p, func(x *stagedTrip) {
		link := x.server.links[0]
		s := &http2Upstream{link: link}
		s.on = &link.http2Conn
		x.up = s
		x.outlastSilence(time.Second)
		if got := lossTimeoutTo(port); !x.receipt.overdue || got != time.Minute {
			t.Errorf("the kernel waits for %s, and the receipt is %+v", got, x.receipt)
		}
	})
}

// A reset ends the other responses, but without it, the request could arrive after its client has got an error.
func TestSharedConnectionIsOnlyResetAfterALongSilence(t *testing.T) {
	t.Parallel()
	for silence, wantReset := range map[time.Duration]bool{12 * time.Second: false, 2 * lossTimeout: true} {
		port, _, _ := vanishingServer(t, false)
		p, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c, connect_timeout: 1s"), "{pool: a}")
		openStream(t, at)
		onTrip(t, p, func(x *stagedTrip) {
			link := x.server.links[0]
			s := &http2Upstream{link: link}
			s.on = &link.http2Conn
			x.up, x.dialed = s, x.client.w.Now()-time.Hour
			x.outlastSilence(silence)
			if reset := link.conn.Closed(); reset != wantReset {
				t.Errorf("after %s: the connection is reset: %t", silence, reset)
			}
		})
	}
}

func TestRequestsThatTheServerOfALinkHasReceived(t *testing.T) {
	for name, c := range map[string]struct{ queued, awaitsReceipt, answered, want bool }{
		"it waits for a stream":       {queued: true},
		"it is not acknowledged":      {awaitsReceipt: true},
		"it is acknowledged":          {want: true},
		"it has a response meanwhile": {awaitsReceipt: true, answered: true, want: true},
	} {
		s := &http2Upstream{trip: new(roundTrip), queued: c.queued, answered: c.answered}
		if c.awaitsReceipt {
			s.trip.receipt.due = time.Second
		}
		link := &http2Link{core: new(http2.Conn), opening: []*http2Upstream{s}}
		if got := link.hasReceivedRequests(); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// lossTimeoutTo returns TCP_USER_TIMEOUT of this process's connection to a port; 0 if there is none.
func lossTimeoutTo(port string) time.Duration {
	files, _ := os.ReadDir("/proc/self/fd")
	for _, f := range files {
		fd, _ := strconv.Atoi(f.Name())
		peer, _ := unix.Getpeername(fd)
		if a, ok := peer.(*unix.SockaddrInet4); ok && fmt.Sprint(a.Port) == port {
			ms, _ := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
			return time.Duration(ms) * time.Millisecond
		}
	}
	return 0
}
