package proxy

import (
	"cmp"
	"errors"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/host/exhausted"
)

// attempts is the maximum number of servers that one request or connection is sent to.
const attempts = 3

// maxTrials is how many servers on trial may refuse a request in addition to its attempts.
const maxTrials = 16

// attempt gets a server of a pool for a request, a mirrored request, a request to an authentication service, or a TCP connection. It
// chooses the server, waits in the queue if all are busy, has its owner connect, and tries another server after a failure.
type attempt struct {
	client  *client
	owner   attemptOwner
	record  *record
	poolRef // follows reloads whenever a server is chosen
	preference
	overrides distconf.RouteTimeouts

	key      uint64 // for a pool that balances by hash
	origin   balance.Origin
	source   netip.Addr // of the client, as trusted proxies report it
	session  int        // server that the request's session cookie names, or -1
	optional bool       // the work is dropped instead of waiting, or of using an ejected server

	// server is non-nil from the choice of a server until release. The pool counts the attempt as active for that time.
	server         *server
	member         int           // index of the server in the pool
	dialed         time.Duration // when the server was chosen
	sent, received int64         // bytes to and from the server

	onTrial  bool // the server was on trial when it was chosen
	answered bool // the server has shown a sign of success

	tries  uint8
	trials uint8 // tries that servers on trial have refused

	timer loop.Timer // belongs to the queue while the attempt waits, and otherwise to the owner

	waiter     *waiter       // non-nil while the attempt is in the queue
	waitsUntil time.Duration // 0: it has not waited since its last connection
	queued     time.Duration // when it first entered the queue; 0: never
	bridge     *bridge       // nil unless it has met an outage

	unreachableSince time.Duration // when the first server was chosen that has accepted no connection; 0: there is none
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
	a.client, a.site, a.pool, a.source = c, s, pool, q.Client
	a.keep, a.avoid, a.session = -1, -1, -1
	a.origin = originOf(q)
	if p := a.config(); p.Balance == distconf.Hashed {
		a.key = keyOf(q, &p.Hash)
	}
}

// keyOf returns the hash key of a request. A field such as X-Forwarded-For is never missing: the distributor sets it to the client.
func keyOf(q *route.Request, h *distconf.Hash) uint64 {
	key, ok := q.Key(h)
	if !ok && h.By == distconf.ByHeader && isForwardedField(message.Bytes(h.Name)) {
		key, ok = q.Key(&distconf.Hash{By: distconf.ByClient})
	}
	if !ok {
		return balance.NoKey
	}
	return key
}

// moveTo continues with another version of the pool. The attempt must have no server.
func (a *attempt) moveTo(to poolRef) {
	a.preference, a.session = a.translate(a.poolRef, to), a.memberIn(to, a.session)
	a.poolRef = to
}

// begin makes the first try. It does not take a connection that has just become free from those that wait for one.
func (a *attempt) begin() {
	if w := a.client.w; len(a.site.pools) > 1 && a.balancer().Hoards(int64(w.MaxFiles()/3*2), w.Now()) {
		a.giveUp(failure{cause: causeNoResources}) // the rest is for the other pools
		return
	}
	if q := a.client.w.retrying; q != nil && q == a.queue() {
		a.wait(true)
		return
	}
	a.try()
}

// try chooses a server and connects to it. Afterwards, the attempt has a server, waits in the queue, or has given up.
func (a *attempt) try() {
	if current := a.client.w.site; a.site != current {
		if to, ok := a.in(current); ok {
			a.moveTo(to)
		}
	}
	for {
		switch outcome := a.choose(); {
		case outcome == balance.Down:
			a.bridgeOrGiveUp(failure{cause: causeNoServer})
			return
		case outcome == balance.Full:
			a.wait(false)
			return
		case a.connect():
			return
		}
	}
}

// choose selects a server.
func (a *attempt) choose() balance.Outcome {
	w := a.client.w
	member, outcome := a.pick(w.picker(a.site, a.pool), w.Now(), a.key, a.origin)
	if outcome == balance.Full && member >= 0 {
		a.keep = member // so that it does not hold up the requests for other servers in the queue
	}
	if outcome != balance.Picked {
		return outcome
	}
	if a.optional && a.balancer().State(member, w.Now()) != "up" && !a.balancer().OnTrial(member, w.Now()) {
		a.balancer().Cancel(member)
		return balance.Down
	}
	a.assign(member)
	return outcome
}

// assign takes a server that the pool already counts as active.
func (a *attempt) assign(member int) {
	w := a.client.w
	a.member, a.server, a.dialed = member, w.serverOf(a.site, a.pool, member), w.Now()
	a.tries++
	a.onTrial, a.answered = a.balancer().OnTrial(member, w.Now()), false
	a.record.sentTo(w, a.poolRef, member)
}

// connect has the owner connect to the chosen server. It returns false if another server must be chosen at once.
func (a *attempt) connect() bool {
	w := a.client.w
	opened, err := a.owner.connect()
	switch {
	case err == nil && opened:
		w.counts.Opened.Add(1)
		w.host.available(w.Now())
	case err == nil:
		w.counts.Reused.Add(1)
	case a.postpone(err), a.recordFailure(failure{cause: causeUnreachable, err: err}, true):
		if a.tries == 0 {
			a.wait(true)
			return true
		}
		return false
	}
	a.waitsUntil = 0
	return true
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
		if errors.Is(err, unix.EMFILE) {
			w.closeUnused(0)
		}
	default:
		return false
	}
	a.returnServer() // this frees nothing for the queue
	a.record.tries--
	a.avoid = a.member
	if a.triesLeft() <= 0 || a.keep == a.member {
		a.tries, a.trials, a.failures, a.avoid = 0, 0, 0, -1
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

// recordFailure releases the server, and reports whether to try again. If not, it waits for a restart or gives up.
func (a *attempt) recordFailure(f failure, repeatable bool) (retry bool) {
	shortage := exhausted.Is(f.err)
	f.excused = f.excused || shortage
	if f.cause == causeUnreachable && !shortage {
		a.unreachableSince = cmp.Or(a.unreachableSince, a.dialed)
	}
	trial := a.onTrial && a.refusedBy(f) && a.trials < maxTrials
	if trial {
		a.trials++
	}
	retry = repeatable && a.triesLeft() > 0 && (!a.pinned || f.cause != causeUnreachable)
	a.blame(f, retry)
	a.returnServer()
	if w, p := a.client.w, a.poolRef; p.balancer().Waiting() > 0 {
		w.Do(func() { w.serveQueue(p) }) // the retry comes first
	}
	a.avoid = -1
	switch {
	case !repeatable, !retry && shortage:
		a.giveUp(f)
	case !retry:
		a.bridgeOrGiveUp(f)
	case trial: // the server is ejected again
	case f.cause == causeUnreachable && !shortage:
		a.avoid, a.failed[a.failures] = a.member, a.member
		a.failures++
	case f.cause == causeUnprocessed: // the server is shutting down
		a.avoid = a.member
	case f.suspicious && a.keep != a.member:
		a.avoid = a.member
	}
	return retry
}

// firstTry reports whether no server has failed the attempt yet, apart from those on trial.
func (a *attempt) firstTry() bool { return a.tries-a.trials == 1 }

func (a *attempt) triesLeft() int { return attempts + int(a.trials) - int(a.tries) }

func (a *attempt) giveUp(f failure) {
	if !a.optional && (f.cause == causeQueueFull || f.cause == causeQueueTimeout) {
		a.balancer().Overloaded(a.client.w.Now())
	}
	a.stop()
	a.owner.giveUp(f)
}

// stop ends the attempt in any state.
func (a *attempt) stop() {
	a.client.w.StopTimer(&a.timer)
	a.stopWaiting()
	a.release()
}

// release returns the server, if any, and offers it to the queue.
func (a *attempt) release() {
	if a.server != nil {
		a.returnServer()
		a.client.w.serveQueue(a.poolRef)
	}
}

func (a *attempt) returnServer() {
	p := a.balancer()
	p.Transferred(a.member, a.sent, max(a.received, a.record.sent)) // only the record has the bytes of an unfinished splice
	p.Done(a.member, balance.Ended, a.client.w.Now())
	a.server, a.sent, a.received = nil, 0, 0
}

// mustClose reports whether the attempt uses a server whose connections must be closed, because it is down.
func (a *attempt) mustClose() bool {
	if a.server == nil {
		return false
	}
	if closed := a.client.w.closedBySuccessor; closed != nil {
		return len(closed) > 0 && closed[serverKey(a.config(), a.member)]
	}
	current, ok := a.in(a.client.w.site)
	if !ok {
		return false
	}
	member := a.memberIn(current, a.member)
	return member >= 0 && current.balancer().MustClose(member)
}

// tunnelTimeout returns how long a tunnel or a stream may be idle.
func (a *attempt) tunnelTimeout() time.Duration {
	return cmp.Or(a.overrides.Tunnel, a.client.timeouts().Tunnel)
}

// startTimer calls the owner's timerExpired after d.
func (a *attempt) startTimer(d time.Duration) { a.client.w.StartTimer(&a.timer, d, a) }

// Expired implements [loop.Expirer].
func (a *attempt) Expired() {
	defer a.client.Rescue()
	if a.waiter != nil {
		a.pollQueue()
		return
	}
	a.owner.timerExpired()
}
