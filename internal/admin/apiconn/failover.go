package apiconn

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// maxPatience limits how long a director may take to accept a change, or to respond to another request, while others remain to be tried.
const maxPatience = 10 * time.Second

// Request is a request to the API.
type Request struct {
	Method, Path string
	Body         []byte // JSON; nil for none
	// Change is set unless the request can be repeated without effect.
	Change bool
}

// Do sends r, and decodes the response into out unless that is nil. It tries each director at most once, and passes a change to the next
// one only if it has certainly not been made. Errors include [*ResponseError], [*NoResponseError] and [*UnknownOutcomeError].
func (c *Conn) Do(ctx context.Context, r Request, out any) error {
	first, count := int(c.preferred.Load()), len(c.endpoints)
	if c.pin.Load() && c.responded.Load() {
		count = 1
	}
	var failures []error
	for n := range count {
		i := (first + n) % len(c.endpoints)
		err := c.attempt(ctx, &c.endpoints[i], &r, patience(ctx, count-n), out)
		if !mayFailOver(&r, err) {
			if _, lost := errors.AsType[*UnknownOutcomeError](err); lost {
				i = (i + 1) % len(c.endpoints)
			}
			c.preferred.Store(int32(i))
			c.responded.Store(true)
			return err
		}
		failures = append(failures, err)
		if ctx.Err() != nil {
			break
		}
	}
	return summarize(failures)
}

// patience returns the share of the remaining time that the next of left directors gets; 0 means all of it.
func patience(ctx context.Context, left int) time.Duration {
	if left == 1 {
		return 0
	}
	if end, ok := ctx.Deadline(); ok {
		return min(max(time.Until(end)/time.Duration(left+1), time.Millisecond), maxPatience)
	}
	return maxPatience
}

// mayFailOver reports whether another director may receive a request that has ended with err.
func mayFailOver(r *Request, err error) bool {
	if _, lost := errors.AsType[*UnknownOutcomeError](err); lost {
		return false
	}
	e, responded := errors.AsType[*ResponseError](err)
	switch {
	case !responded:
		_, silent := errors.AsType[*NoResponseError](err)
		return silent
	case e.Outcome == Unknown:
		return false
	case e.Status >= http.StatusInternalServerError:
		return !r.Change || e.Outcome == NotMade
	}
	// Each director has its own users, names and limits.
	return e.foreign || e.Status == http.StatusUnauthorized || e.Status == http.StatusMisdirectedRequest ||
		e.Status == http.StatusTooManyRequests
}

// summarize returns the error of a request that has failed at every director. It has the status of the most relevant response, if any.
func summarize(failures []error) error {
	if len(failures) == 1 {
		return failures[0]
	}
	var best *ResponseError
	var texts, places []string
	var causes []any
	for _, err := range failures {
		texts, causes = append(texts, err.Error()), append(causes, err)
		if e, ok := errors.AsType[*ResponseError](err); ok && (best == nil || best.foreign || !e.foreign && e.Status > best.Status) {
			best = e
		}
		if e, ok := errors.AsType[*NoResponseError](err); ok {
			places = append(places, e.Where)
		}
	}
	if best != nil {
		all := *best
		all.Text = strings.Join(texts, "; ")
		return &all
	}
	return &NoResponseError{Err: fmt.Errorf("%w"+strings.Repeat("; %w", len(causes)-1), causes...), Where: strings.Join(places, ",")}
}
