package proxy

import (
	"time"

	"github.com/drover-lb/drover/distributor/balance"
)

// queue has the attempts of one loop that wait for a server of a pool, oldest first. The pool limits the length of all loops' queues.
type queue struct {
	w           *worker
	pool        *balance.Pool
	first, last *attempt
	scheduled   bool // Flush will be called
}

// place is the place of an attempt in a queue.
type place struct {
	queue          *queue // nil: the attempt does not wait
	previous, next *attempt
	until          time.Duration
}

const (
	// queueInterval is how often a waiting attempt tries again without an event in its own loop: other loops release servers, too.
	queueInterval = 100 * time.Millisecond
	// maxOvertaken is how many attempts that wait for the server of their session may be passed at once by those behind them.
	maxOvertaken = 64
)

// wait keeps the attempt in the queue, or adds it. If there is no room, it gives up with the given cause.
func (a *attempt) wait(otherwise cause) {
	if !a.enqueue() {
		a.giveUp(failure{cause: otherwise})
	}
}

func (a *attempt) enqueue() bool {
	w, pool := a.client.w, a.balancer()
	if a.place.queue == nil {
		if a.optional || !pool.Wait() {
			return false
		}
		q := w.queues[pool]
		if q == nil {
			q = &queue{w: w, pool: pool}
			w.queues[pool] = q
		}
		a.place = place{queue: q, previous: q.last, until: w.Now() + a.config().QueueTimeout}
		if q.last != nil {
			q.last.place.next = a
		} else {
			q.first = a
		}
		q.last = a
	}
	a.startTimer(min(queueInterval, a.place.until-w.Now()))
	return true
}

// dequeue leaves the queue, if the attempt waits.
func (a *attempt) dequeue() {
	p := a.place
	q := p.queue
	if q == nil {
		return
	}
	a.place = place{}
	q.pool.Leave()
	if p.previous != nil {
		p.previous.place.next = p.next
	} else {
		q.first = p.next
	}
	if p.next != nil {
		p.next.place.previous = p.previous
	} else {
		q.last = p.previous
	}
	if q.first == nil {
		delete(q.w.queues, q.pool)
	}
}

// tryFromQueue tries again, unless the attempt has waited too long.
func (a *attempt) tryFromQueue() {
	defer a.client.Rescue()
	if a.client.w.Now() >= a.place.until {
		a.giveUp(failure{cause: causeQueueTimeout})
		return
	}
	a.try()
}

// serveQueue offers a server that has become free to the queue of its pool, after the current event.
func (w *worker) serveQueue(p *balance.Pool) {
	if len(w.queues) == 0 {
		return
	}
	if q := w.queues[p]; q != nil && !q.scheduled {
		q.scheduled = true
		w.FlushLater(q)
	}
}

// servesQueue reports whether the queue of a pool is about to get a server.
func (w *worker) servesQueue(p *balance.Pool) bool {
	q := w.queues[p]
	return q != nil && q.scheduled
}

// Flush implements [loop.Flusher].
func (q *queue) Flush() {
	q.scheduled = false
	for a, overtaken := q.first, 0; a != nil && overtaken < maxOvertaken; {
		next := a.place.next
		a.tryFromQueue()
		if a.place.queue != nil {
			if a.keep < 0 && a.avoid < 0 {
				return // it would have taken any server
			}
			overtaken++
		}
		if next != nil && next.place.queue != q { // it has ended together with a
			next = q.first
		}
		a = next
	}
}
