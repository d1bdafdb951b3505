package proxy

import (
	"net/http"
	"runtime"
	"time"

	"github.com/drover-lb/drover/distributor/internal/clientcert"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// describe sets q to the request, for conditions, placeholders and hashes.
func (x *exchange) describe(q *route.Request, r *message.Request) {
	q.Listener, q.Client, q.WithoutTLS = x.listenerIndex, x.address, false
	q.ServerName, q.ALPN, q.Certificate = nil, nil, nil
	if c := x.client; c.secure != nil {
		q.ServerName, q.ALPN, q.Certificate = c.secure.name, c.secure, c.certificate
	}
	q.Method, q.Target, q.Host, q.Fields = r.Method, r.Target, r.Host, &r.Header
}

// findRoute is the step that selects the route.
func (x *exchange) findRoute() verdict {
	e, ok := x.evaluate(func(q *route.Request, s *site, _ *distconf.Route, _ []byte) (e evaluation) {
		e.route, e.refusal = s.routes.Match(q)
		return e
	})
	if !ok {
		return stop
	}
	if e.route >= 0 {
		x.route, x.record.route = &x.site.file.Routes[e.route], int32(e.route)
	}
	x.expandResponseRules()
	switch {
	case x.route == nil:
		return x.refuse(e.refusal.Status(), stats.OfRoute(e.refusal), e.refusal.String())
	case x.misdirected():
		return x.refuse(http.StatusMisdirectedRequest, stats.HostMismatch, "the host requires a TLS handshake of its own")
	}
	return proceed
}

// misdirected reports whether the handshake has checked the client certificate by other rules than the requested host has.
func (x *exchange) misdirected() bool {
	if x.listener.HostAuth == nil || x.client.secure == nil {
		return false
	}
	host := x.client.w.query.AppendPart(nil, &distconf.Part{Of: distconf.OfHost})
	return x.listener.ClientAuthFor(host) != x.listener.ClientAuthFor(x.client.secure.name)
}

// rewrite is the step that sets the target for the real server. Placeholders still refer to the original one, so no later step may wait.
func (x *exchange) rewrite() verdict {
	rt := x.route
	if rt.Pool < 0 || !rt.ChangesPath() {
		return proceed
	}
	e, ok := x.evaluate(func(q *route.Request, _ *site, rt *distconf.Route, space []byte) (e evaluation) {
		e.text, e.stripped, e.valid = q.AppendTarget(space, rt)
		return e
	})
	switch {
	case !ok:
		return stop
	case !e.valid:
		return x.refuse(http.StatusBadRequest, stats.AmbiguousPath, route.AmbiguousPath.String())
	}
	x.request.Target, x.stripped = e.text, e.stripped
	return proceed
}

// Time that regular expressions may take for one step of a request.
const (
	matchOnLoop       = 500 * time.Microsecond // then they start again in the background
	matchInBackground = time.Second            // of CPU time; then the request gets 414
)

// evaluator is a computation that runs regular expressions. It may run on another goroutine, so it must only use its arguments. space is
// an empty buffer for its text.
type evaluator func(q *route.Request, s *site, rt *distconf.Route, space []byte) evaluation

// evaluation is the result of an [evaluator].
type evaluation struct {
	route           int
	refusal         route.Refusal
	text            []byte
	stripped, valid bool
}

// evaluate returns the result of f. If it returns false, the step must stop: the request waits for the result, or was rejected.
func (x *exchange) evaluate(f evaluator) (evaluation, bool) {
	w := x.client.w
	switch result := x.result.(type) {
	case evaluation:
		return result, true
	case *refusal:
		x.refuse(result.status, result.why, result.text)
		return evaluation{}, false
	}
	w.query.LimitTime(matchOnLoop)
	e := f(&w.query, x.site, x.route, w.target[:0])
	if cap(e.text) > cap(w.target) {
		w.target = e.text
	}
	if w.query.Overrun() {
		x.evaluateInBackground(f)
		return e, false
	}
	return e, true
}

var (
	refusalSlowMatch   = &refusal{http.StatusRequestURITooLong, stats.TooLarge, "the request is too long to be routed"}
	refusalRoutingBusy = &refusal{http.StatusServiceUnavailable, stats.RoutingBusy, "too many long requests are being routed"}
)

func (x *exchange) evaluateInBackground(f evaluator) {
	w, site, rt, s := x.client.w, x.site, x.route, x.newSuspension()
	r, q := new(message.Request), new(route.Request)
	r.Unpack(x.request.Pack(nil))
	x.describe(q, r)
	if hello := x.client.secure; hello != nil {
		q.Certificate = clientcert.New(hello.certificate) // client.certificate belongs to the loop
	}
	run := func() {
		defer func() {
			if v := recover(); v != nil {
				w.Do(func() { s.abortAfterPanic(v) })
			}
		}()
		q.Parse()
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		q.LimitCPUTime(matchInBackground)
		var result any = f(q, site, rt, nil)
		if q.Overrun() {
			result = refusalSlowMatch
		}
		s.resumeFromGoroutine(w, result)
	}
	job := w.host.slowMatches().Submit(networkOf(x.address), run, func() { s.resumeFromGoroutine(w, refusalRoutingBusy) })
	if job == nil {
		x.refuse(refusalRoutingBusy.status, refusalRoutingBusy.why, refusalRoutingBusy.text)
		return
	}
	x.wait(s, func() { job.Cancel() })
}
