package proxy

import (
	"math"
	"math/rand/v2"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
)

// maxMirrored limits the body size of copied requests. A slow server must not delay the original request, so the data that it has not read
// yet is buffered.
const maxMirrored = 1 << 20

// mirror is a copy of a request for another pool. Its response is discarded. Copies are optional: they never wait, and are dropped when
// they would take resources from real requests.
type mirror struct {
	trip   roundTrip
	record record
	timer  loop.Timer // limits the time after the original request
	size   int64      // bytes of the body so far, which count against the limit of all copies
	over   bool
}

// startMirror sends a copy of the request to the mirror pool of its route, if the request is selected.
func (x *exchange) startMirror() {
	to, w := x.route.Mirror, x.client.w
	if rand.Uint64() > to.Share || x.upgrade {
		return
	}
	if x.request.Length > maxMirrored || w.Crowded() || !w.host.mirrors.admit() {
		w.counts.MirrorsDropped.Add(1)
		return
	}
	m := &mirror{record: w.newRecord(x.site)}
	x.mirror = m
	r := x.requestFor(to.Pool)
	m.trip.prepare(x, to.Pool, m, &m.record)
	m.trip.optional, m.trip.endsAtLength, m.trip.claimsStream = true, true, x.grpc && m.trip.config().H2C
	m.trip.start(r)
	if x.trip.body.used() { // it has arrived while a step waited
		m.sendBody(x.trip.body.part(w))
	}
}

// sendBody copies a part of the body.
func (m *mirror) sendBody(p message.Part) {
	if m.over {
		return
	}
	w, n := m.trip.client.w, int64(len(p.Data))
	m.size += n
	if !w.host.mirrors.grow(n) || m.size > maxMirrored {
		m.drop()
		return
	}
	m.trip.sendBody(w, p)
}

// release is called when the original request has ended. The server can still complete its response within the timeout of its pool.
func (m *mirror) release() {
	switch {
	case m.over:
	case !m.trip.ended:
		m.drop()
	default:
		m.trip.client.w.StartTimer(&m.timer, m.trip.config().Timeout+2*queueInterval, m) // a silent server fails the round trip first
	}
}

// Expired implements [loop.Expirer].
func (m *mirror) Expired() { m.finish() }

func (m *mirror) drop() {
	m.trip.client.w.counts.MirrorsDropped.Add(1)
	m.finish()
}

func (m *mirror) finish() {
	if m.over {
		return
	}
	m.over = true
	w := m.trip.client.w
	m.trip.close(w, message.Cancel)
	w.StopTimer(&m.timer)
	w.host.mirrors.leave(m.size)
}

// responseHeader implements [requester].
func (m *mirror) responseHeader(r *message.Response) {
	m.record.status = int16(r.Status)
	m.responseBody(message.Part{End: r.Status >= 200 && !r.Body})
}

// responseBody implements [requester].
func (m *mirror) responseBody(p message.Part) {
	if p.End {
		m.trip.client.w.answered(&m.record)
		m.finish()
	}
}

// roundTripFailed implements [requester].
func (m *mirror) roundTripFailed(f failure) {
	if f.cause <= causeNotKept { // no server has the copy
		m.drop()
		return
	}
	m.finish()
}

func (m *mirror) responseRoom() int       { return math.MaxInt }
func (m *mirror) requestDrained()         {}
func (m *mirror) clientBacklog() progress { return progress{} }
