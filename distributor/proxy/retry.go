package proxy

import (
	"math/rand/v2"
	"net/http"
	"slices"

	"github.com/drover-lb/drover/distributor/internal/message"
)

// This file implements retry_on: one retry of a request that a server has received.

// retryState is the progress of that retry.
type retryState uint8

const (
	retryForbidden retryState = iota
	retryAllowed
	retried
)

// allowRetry decides whether retry_on applies to a request.
func (t *roundTrip) allowRetry(r *message.Request) {
	if t.config().RetryOn != nil && t.safe && !r.Body && !t.private && !t.optional {
		t.retry = retryAllowed
		t.balancer().CountRetriable()
	}
}

// retryStatus is called with the status of a final response, and reports whether the response is discarded for a retry.
func (t *roundTrip) retryStatus(status int) bool {
	on := t.config().RetryOn
	if on != nil && slices.Contains(on.Statuses, status) {
		return t.retryElsewhere(failure{cause: causeUnreachable, status: int16(status), excused: true})
	}
	t.endRetry()
	return false
}

// endRetry is called when the client gets a response that retry_on does not list.
func (t *roundTrip) endRetry() {
	if t.retry == retried {
		t.balancer().RetrySucceeded()
	}
}

// retryFailure is called for a failure without a response, and reports whether another server gets the request. A connection that ends
// before the response counts as the 502 that the client would get.
func (t *roundTrip) retryFailure(f failure) bool {
	on := t.config().RetryOn
	if on == nil {
		return false
	}
	broken := f.cause == causeBrokenOff && !t.mayRetry(f.cause) && slices.Contains(on.Statuses, http.StatusBadGateway)
	return (broken || on.Timeout && f.cause == causeSlowServer) && t.retryElsewhere(f)
}

// retryElsewhere sends the request to another server, or changes nothing and returns false. A request stays with the server that has its
// session, because another one would replace the application's cookie.
func (t *roundTrip) retryElsewhere(f failure) bool {
	if t.retry != retryAllowed || !t.repeatable || t.left || t.keep == t.member {
		return false
	}
	w := t.client.w
	current, ok := t.in(w.site)
	if !ok {
		return false
	}
	member := current.balancer().PickRetry(w.Now(), rand.Uint64(), t.memberIn(current, t.member))
	if member < 0 {
		return false
	}
	t.abortUpstream()
	t.blame(f, false) // the server has failed the request, even if the client will not notice
	t.release()
	t.moveTo(current)
	w.counts.Retried.Add(1)
	t.firstCause, t.firstStatus = f.cause, f.status
	// The second try is for an idle connection that the new server has just closed.
	t.retry, t.tries, t.trials, t.optional = retried, attempts-2, 0, true
	t.preference = preference{keep: member, avoid: -1, pinned: true}
	t.assign(member)
	if !t.attempt.connect() {
		t.try()
	}
	return true
}
