package proxy

import (
	"cmp"
	"time"
)

// queueInterval is how often a waiting attempt polls the queue. Not all changes cause an event: ejections end, health checks succeed, and
// other processes release connections.
const queueInterval = 100 * time.Millisecond

// halfClosedWait is how long the request of a client that has sent FIN may wait. Nearly all such clients have left.
const halfClosedWait = time.Second

// wait adds the attempt to the queue. If there is no room, it gives up. starved is true if a server is free, but this host lacks resources.
func (a *attempt) wait(starved bool) {
	w := a.client.w
	key, refusal := laneKey{preference: a.preference, ordered: !a.client.protocol.Requests()}, causeQueueFull
	if starved {
		key.starved, refusal = w, causeNoResources
	}
	if a.optional || !a.enqueue(key) {
		a.giveUp(failure{cause: refusal})
		return
	}
	if a.waitsUntil == 0 {
		a.waitsUntil = w.Now() + a.config().QueueTimeout
	}
	a.startTimer(min(queueInterval, a.waitsUntil-w.Now()))
	if !starved {
		a.queue().dispatch(w) // another loop may have released a server while the queue was still empty
	}
}

// enqueue takes a place in the queue, and reports whether there was one.
func (a *attempt) enqueue(key laneKey) bool {
	w := a.client.w
	x := &waiter{attempt: a, w: w, queue: a.queue(), client: networkOf(a.source), key: a.key, origin: a.origin, bridging: key.bridging}
	if !x.queue.add(x, key, a.poolRef, a.waitsUntil != 0) {
		return false
	}
	a.waiter, a.queued = x, cmp.Or(a.queued, max(w.Now(), 1))
	return true
}

// dropIfDeparted ends a waiting HTTP request whose client has probably left, and reports whether it has.
func (a *attempt) dropIfDeparted() bool {
	t, isRequest := a.owner.(*roundTrip)
	if !isRequest || !a.client.Ending() || a.client.w.Now()-a.queued < halfClosedWait {
		return false
	}
	t.clientLeft() // the FIN can follow a body that has not been read
	a.giveUpWaiting(a.waiter, causeQueueTimeout)
	return true
}

// giveUpWaiting gives up for a cause, or with the failure for which the attempt has waited at x.
func (a *attempt) giveUpWaiting(x *waiter, c cause) {
	if x.bridging {
		a.giveUp(a.bridge.failure)
		return
	}
	a.giveUp(failure{cause: c})
}

// leaveQueue returns the former place of the attempt.
func (a *attempt) leaveQueue() *waiter {
	x := a.waiter
	a.waiter, x.attempt = nil, nil
	x.queue.leave(x)
	return x
}

// stopWaiting leaves the queue, if the attempt waits. A server that was chosen for it meanwhile goes to the next one.
func (a *attempt) stopWaiting() {
	if a.waiter == nil {
		return
	}
	if t, isRequest := a.owner.(*roundTrip); isRequest && t.left {
		a.waiter.queue.countDeparture(a.waiter, a.client.w.Now())
	}
	if x := a.leaveQueue(); x.granted.site != nil {
		x.granted.balancer().Cancel(x.member)
		x.queue.dispatch(x.w)
	}
}

// resumeFromQueue uses the server that the queue has chosen, or gives up.
func (a *attempt) resumeFromQueue() {
	defer a.client.Rescue()
	if a.dropIfDeparted() {
		return
	}
	switch x := a.leaveQueue(); {
	case x.displaced:
		a.giveUpWaiting(x, causeQueueFull)
	case x.granted.site == nil:
		a.bridgeOrGiveUp(failure{cause: causeNoServer})
	default:
		a.moveTo(x.granted)
		a.assign(x.member)
		if !a.connect() {
			a.try()
		}
	}
}

// pollQueue gives up if the attempt has waited too long.
func (a *attempt) pollQueue() {
	if a.dropIfDeparted() {
		return
	}
	if a.waiter.bridging {
		a.pollBridge()
		return
	}
	w := a.client.w
	left := a.waitsUntil - w.Now()
	if left <= 0 {
		a.giveUp(failure{cause: causeQueueTimeout})
		return
	}
	a.startTimer(min(queueInterval, left))
	a.waiter.queue.dispatch(w)
}

// serveQueue offers the free servers of a pool to its queue.
func (w *worker) serveQueue(p poolRef) {
	if p.balancer().Waiting() > 0 {
		p.queue().dispatch(w)
	}
}
