package proxy

import "time"

// queueInterval is how often a waiting attempt polls the queue. Not all changes cause an event: ejections end, health checks succeed, and
// other processes release connections.
const queueInterval = 100 * time.Millisecond

// wait adds the attempt to the queue. If there is no room, it gives up. starved is true if a server is free, but this host lacks resources.
func (a *attempt) wait(starved bool) {
	w := a.client.w
	x := &waiter{attempt: a, w: w, queue: a.queue(), client: networkOf(a.source), key: a.key}
	key, refusal := laneKey{preference: a.preference}, causeQueueFull
	if starved {
		key.starved, refusal = w, causeNoResources
	}
	if a.optional || !x.queue.add(x, key, a.poolRef, a.waitsUntil != 0) {
		a.giveUp(failure{cause: refusal})
		return
	}
	a.waiter = x
	if a.waitsUntil == 0 {
		a.waitsUntil = w.Now() + a.config().QueueTimeout
	}
	a.startTimer(min(queueInterval, a.waitsUntil-w.Now()))
	if !starved {
		x.queue.dispatch(w) // another loop may have released a server while the queue was still empty
	}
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
	if x := a.leaveQueue(); x.granted.site != nil {
		x.granted.balancer().Cancel(x.member)
		x.queue.dispatch(x.w)
	}
}

// resumeFromQueue uses the server that the queue has chosen, or gives up.
func (a *attempt) resumeFromQueue() {
	defer a.client.Rescue()
	switch x := a.leaveQueue(); {
	case x.displaced:
		a.giveUp(failure{cause: causeQueueFull})
	case x.granted.site == nil:
		a.giveUp(failure{cause: causeNoServer})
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
