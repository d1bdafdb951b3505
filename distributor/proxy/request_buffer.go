package proxy

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/stats"
)

// maxBufferedBody is the size limit for a body that is collected before its request is forwarded.
const maxBufferedBody = 16 << 20

// bodyWait is the state of a request whose body is being collected.
type bodyWait struct {
	suspension *suspension
	timer      loop.Timer
	active     time.Duration // when the client last sent a part
}

// bufferBody is the step that collects a body without a length, for servers that cannot read chunks.
func (x *exchange) bufferBody() verdict {
	r, w := x.request, x.client.w
	if x.route.Pool < 0 || !x.site.file.Pools[x.route.Pool].BufferRequests || !r.Body || r.Length >= 0 || x.grpc {
		return proceed
	}
	if body := &x.trip.body; body.end {
		w.Free(body.trailers) // they need chunks
		body.trailers, r.Length = nil, int64(len(body.data))
		r.Remove("expect")
		r.Remove("trailer")
		r.Add(message.Bytes("Content-Length"), strconv.AppendInt(nil, r.Length, 10), message.Added)
		return proceed
	}
	if r.Lists("Expect", "100-continue") {
		x.inform(&message.Response{Status: http.StatusContinue})
	}
	b := &bodyWait{suspension: x.newSuspension(), active: w.Now()}
	w.StartTimer(&b.timer, x.clientTimeout(), b)
	x.bodyWait = b
	defer x.down.resume()
	return x.wait(b.suspension, func() { w.StopTimer(&b.timer) })
}

func (x *exchange) clientTimeout() time.Duration {
	return cmp.Or(x.route.Timeouts.Client, x.client.timeouts().Client)
}

// collected is called after each part of the body.
func (b *bodyWait) collected() {
	x := b.suspension.x
	w, body := x.client.w, &x.trip.body
	b.active = w.Now()
	switch used, limit := w.Usage(); {
	case len(body.data) > maxBufferedBody:
		x.reject(errLargeBody)
	case used > limit/4*5 && len(body.data) > fairHeap: // bodies can grow faster than connections are closed
		x.refuseBuffering()
	case body.end:
		w.StopTimer(&b.timer)
		x.bodyWait = nil
		b.suspension.resume(w, b)
	}
}

func (x *exchange) refuseBuffering() {
	x.refuseWith([]byte(retrySoon), http.StatusServiceUnavailable, stats.MemoryLimit, "too many request bodies are being buffered")
}

// Expired implements [loop.Expirer].
func (b *bodyWait) Expired() {
	x := b.suspension.x
	w := x.client.w
	defer x.client.Rescue()
	if left := b.active + x.clientTimeout() - w.Now(); left > 0 {
		w.StartTimer(&b.timer, left, b)
		return
	}
	x.roundTripFailed(failure{cause: causeSlowClient})
}
