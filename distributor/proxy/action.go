package proxy

import (
	"net/http"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// act is the last step. It performs the action of the route.
func (x *exchange) act() verdict {
	switch rt := x.route; {
	case rt.Redirect != nil:
		x.redirect()
	case rt.Answer != nil:
		x.answer(rt.Answer)
	case x.limitForwards():
		x.forward()
	}
	return stop
}

func (x *exchange) redirect() {
	e, ok := x.evaluate(func(q *route.Request, _ *site, rt *distconf.Route, space []byte) (e evaluation) {
		e.text, e.valid = q.AppendLocation(space, rt.Redirect)
		return e
	})
	switch {
	case !ok:
	case !e.valid:
		x.refuse(http.StatusBadRequest, stats.BadHost, "the request has no host for the redirect")
	default:
		x.reply(&ownResponse{status: x.route.Redirect.Status, location: e.text})
	}
}

func (x *exchange) answer(a *distconf.Answer) {
	r := ownResponse{status: a.Status, contentType: a.ContentType, content: a.Body}
	if a.Body == "" {
		x.useErrorPage(&r, false)
	}
	x.reply(&r)
}

// forward starts the round trip to the route's pool, and mirrors the request.
func (x *exchange) forward() {
	pool := &x.site.file.Pools[x.route.Pool]
	x.negotiateCompression()
	x.rememberOrigin()
	x.trip.finishesUpload = x.request.Body && !x.grpc && !x.upgrade
	x.trip.overrides = x.route.Timeouts
	x.trip.endsAtLength = x.version != versionHTTP2
	// Only HTTP/2 carries gRPC, and its servers may send their first header after any time.
	x.trip.claimsStream = x.grpc && pool.H2C
	if x.trip.body.trailers != nil {
		x.filterEarlyTrailers()
	}
	if x.route.Mirror != nil {
		x.startMirror()
	}
	r := x.requestFor(x.route.Pool)
	x.trip.prepare(x, x.route.Pool, x, &x.record)
	x.trip.start(r)
}

// requestBody forwards a part of the request body.
func (x *exchange) requestBody(p message.Part) {
	if x.done {
		return
	}
	x.record.received += int64(len(p.Data))
	if x.maxBody > 0 && x.record.received > x.maxBody {
		x.reject(errLargeBody)
		return
	}
	if p.Trailers != nil {
		x.filterTrailers(p.Trailers)
	}
	if x.mirror != nil {
		x.mirror.sendBody(p)
	}
	x.trip.sendBody(x.client.w, p)
	if x.bodyWait != nil {
		x.bodyWait.collected()
	}
}

// acceptsBody reports whether the downstream should read more of the request body. If not, [downstream.resume] is called later.
func (x *exchange) acceptsBody() bool { return x.done || x.bodyWait != nil || x.trip.acceptsBody() }

// requestDrained implements [requester].
func (x *exchange) requestDrained() {
	if x.delivered && x.trip.done {
		x.finish(conclusion{kind: completed})
		return
	}
	x.down.resume()
}
