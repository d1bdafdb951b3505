package proxy

import (
	"errors"
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/exhausted"
)

// attempts is the maximum number of servers that one request or connection is sent to.
const attempts = 3

// attempt gets a server of a pool for a request, a mirrored request, a request to an authentication service, or a TCP connection. It
// chooses the server, waits in the queue if all are busy, has its owner connect, and tries another server after a failure.
type attempt struct {
	client *client
	owner  attemptOwner
	record *record
	site   *site
	pool   int

	key      uint64 // for a pool that balances by hash
	keep     int    // server that has the client's session, or -1
	optional bool   // the work is dropped instead of waiting, or of using an ejected server

	// server is non-nil from the choice of a server until release. The pool counts the attempt as active for that time.
	server         *server
	member         int           // index of the server in the pool
	dialed         time.Duration // when the server was chosen
	sent, received int64         // bytes to and from the server

	tries    uint8
	failures uint8         // used elements of failed
	failed   [attempts]int // servers that were unreachable
	avoid    int           // server that has failed last, or -1

	timer loop.Timer // belongs to the queue while the attempt waits, and otherwise to the owner
	place place
}

// attemptOwner is the protocol-specific part of an attempt.
type attemptOwner interface {
	// connect starts to use a connection to the chosen server, and reports whether it has opened one. Later failures go to [attempt.fail].
	connect() (opened bool, err error)
	// giveUp is called when no further server is tried.
	giveUp(failure)
	// timerExpired is called for [attempt.startTimer].
	timerExpired()
}

// aim sets the pool. q describes the request or connection.
func (a *attempt) aim(c *client, s *site, pool int, q *route.Request) {
	a.client, a.site, a.pool, a.keep, a.avoid = c, s, pool, -1, -1
	if p := a.config(); p.Balance == config.Hashed {
		a.key = q.Key(&p.Hash)
	}
}

func (a *attempt) config() *config.Pool    { return &a.site.file.Pools[a.pool] }
func (a *attempt) balancer() *balance.Pool { return a.site.pools[a.pool] }

// begin makes the first try. It does not take a server that has just become free from those that wait for one.
func (a *attempt) begin() {
	if w := a.client.w; len(w.queues) > 0 && w.servesQueue(a.balancer()) && a.enqueue() {
		return
	}
	a.try()
}

// try chooses a server and connects to it. Afterwards, the attempt has a server, waits in the queue, or has given up.
func (a *attempt) try() {
	w := a.client.w
	for {
		switch outcome := a.choose(); {
		case outcome == balance.Down:
			a.giveUp(failure{cause: causeNoServer})
			return
		case outcome == balance.Full:
			a.wait(causeQueueFull)
			return
		}
		opened, err := a.owner.connect()
		switch {
		case err == nil && opened:
			w.counts.Opened.Add(1)
			w.host.available(w.Now())
		case err == nil:
			w.counts.Reused.Add(1)
		case a.postpone(err), a.recordFailure(failure{cause: causeUnreachable, err: err}, true):
			if a.tries > 0 {
				continue
			}
			a.wait(causeNoResources)
			return
		}
		a.dequeue()
		return
	}
}

// choose selects a server: the one that has the client's session, unless a server has failed the request.
func (a *attempt) choose() balance.Outcome {
	w := a.client.w
	picker, outcome := w.picker(a.site, a.pool), balance.Down
	if a.keep >= 0 && a.avoid < 0 && a.failures == 0 {
		a.member, outcome = a.keep, picker.Keep(w.Now(), a.keep)
	}
	switch {
	case outcome != balance.Down:
	case a.failures == attempts-1:
		failed := a.failed
		a.member, outcome = picker.Last(w.Now(), rand.Uint64(), a.key, failed[:a.failures])
	default:
		a.member, outcome = picker.Pick(w.Now(), rand.Uint64(), a.key, a.avoid)
	}
	if outcome != balance.Picked {
		return outcome
	}
	a.server, a.dialed = w.serverOf(a.site, a.pool, a.member), w.Now()
	if a.optional && a.balancer().State(a.member, w.Now()) != "up" {
		a.release(balance.Ended)
		return balance.Down
	}
	a.tries++
	a.record.sentTo(a.pool, a.member)
	return outcome
}

// postpone handles a connection that has failed for a temporary reason, which does not count against the server: this host lacks resources,
// or the backlog of a Unix socket is full. Over TCP, the kernel would repeat the connection attempt in the second case. Local ports are
// counted per server, so others are tried first; then tries starts again at 0, and the attempt must wait.
func (a *attempt) postpone(err error) bool {
	w := a.client.w
	switch {
	case errors.Is(err, unix.EAGAIN):
		a.server.logFailure(w, failure{cause: causeUnreachable, err: err}, a.config().Name)
	case exhausted.Is(err):
		w.host.missing(w.Now(), err)
	default:
		return false
	}
	a.returnServer(balance.Ended) // this frees nothing for the queue
	a.record.tries--
	a.avoid = a.member
	if a.tries >= attempts || a.keep == a.member {
		a.tries, a.failures, a.avoid = 0, 0, -1
	}
	return true
}

// fail handles a failure after connect has returned. repeatable is true if the owner can send everything again without harm.
func (a *attempt) fail(f failure, repeatable bool) {
	if a.recordFailure(f, repeatable) {
		a.client.w.counts.Retried.Add(1)
		a.try()
	}
}

// recordFailure releases the server, and reports whether to try again. If not, it gives up.
func (a *attempt) recordFailure(f failure, repeatable bool) (retry bool) {
	retry = repeatable && a.tries < attempts
	shortage := exhausted.Is(f.err)
	f.excused = f.excused || shortage
	result := f.blame(retry)
	if result == balance.Failed {
		a.server.logFailure(a.client.w, f, a.config().Name)
	}
	a.release(result)
	a.avoid = -1
	switch {
	case !retry:
		a.giveUp(f)
	case f.cause == causeUnreachable && !shortage:
		a.avoid, a.failed[a.failures] = a.member, a.member
		a.failures++
	case f.cause == causeUnprocessed: // the server is shutting down
		a.avoid = a.member
	}
	return retry
}

func (a *attempt) giveUp(f failure) {
	a.stop(balance.Ended)
	a.owner.giveUp(f)
}

// stop ends the attempt in any state.
func (a *attempt) stop(how balance.Result) {
	a.client.w.StopTimer(&a.timer)
	a.dequeue()
	a.release(how)
}

// release returns the server, if any, and offers it to the queue.
func (a *attempt) release(how balance.Result) {
	if a.server != nil {
		a.returnServer(how)
		a.client.w.serveQueue(a.balancer())
	}
}

func (a *attempt) returnServer(how balance.Result) {
	p := a.balancer()
	p.Transferred(a.member, a.sent, max(a.received, a.record.sent)) // only the record has the bytes of an unfinished splice
	p.Done(a.member, how, a.client.w.Now())
	a.server, a.sent, a.received = nil, 0, 0
}

// mustClose reports whether the attempt uses a server whose connections must be closed, because it is down.
func (a *attempt) mustClose() bool { return a.server != nil && a.balancer().MustClose(a.member) }

// startTimer calls the owner's timerExpired after d.
func (a *attempt) startTimer(d time.Duration) { a.client.w.StartTimer(&a.timer, d, a) }

// Expired implements [loop.Expirer].
func (a *attempt) Expired() {
	defer a.client.Rescue()
	if a.place.queue != nil {
		a.tryFromQueue()
		return
	}
	a.owner.timerExpired()
}
