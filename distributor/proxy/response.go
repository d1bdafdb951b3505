package proxy

import (
	"net/http"

	"github.com/drover-lb/drover/distributor/internal/message"
)

// responseHeader implements [requester].
func (x *exchange) responseHeader(r *message.Response) {
	if r.Status < 200 && !r.Upgrade {
		x.inform(r)
		return
	}
	w := x.client.w
	x.record.status = int16(r.Status)
	if x.record.line != nil {
		x.record.first = clock()
	}
	x.trip.streams = isStream(r.Get("Content-Type"))
	if x.logins != nil && x.rejectsKey(r.Status) {
		x.countFailedLogin(always)
	}
	if r.Status >= 400 && x.intercept(r) {
		return
	}
	x.setCookieFlags(r)
	x.rewritePaths(r)
	lines := x.appendSession(w.added[:0], &r.Header)
	if !x.changes.none() {
		r.RemoveFunc(x.changes.removesFromResponse)
		lines = x.changes.appendAdded(lines, r.Status)
	}
	r.AddLines(lines)
	x.completeResponse(r)
	if x.compression.rules != nil {
		lines = x.startEncoding(r, lines)
	}
	w.added = lines
	x.responding = true
	x.down.sendHeader(r)
	if !r.Body && !r.Upgrade {
		x.responseSent()
	}
}

// inform forwards an interim response. They have no flow control, so all but the first are dropped while the client does not read.
func (x *exchange) inform(r *message.Response) {
	if !x.understands(r.Status) || (x.informed && x.down.backlog().waiting) {
		return
	}
	x.setCookieFlags(r)
	if !x.changes.none() {
		r.RemoveFunc(x.changes.removesFromResponse)
	}
	x.informed = true
	x.down.sendHeader(r)
}

// understands reports whether the client can get an interim response. Browsers only use early hints over HTTP/2, and some HTTP/1.1 clients
// take them for the final response (RFC 8297, section 3).
func (x *exchange) understands(status int) bool {
	if status == http.StatusEarlyHints {
		return x.version == versionHTTP2
	}
	return x.version != versionHTTP10
}

// responseBody implements [requester].
func (x *exchange) responseBody(p message.Part) {
	if x.encoding != nil {
		x.encoding.write(p)
		return
	}
	x.sendBody(p)
}

// sendBody sends a part of the body to the client.
func (x *exchange) sendBody(p message.Part) {
	x.record.sent += int64(len(p.Data))
	x.down.sendBody(p)
	if p.End {
		x.responseSent()
	}
}

// responseSent ends the exchange, unless the server still gets the request body.
func (x *exchange) responseSent() {
	x.delivered = true
	if x.trip.done {
		x.finish(conclusion{kind: completed})
	} else if d, ok := x.down.(*http1Downstream); ok && d.current.recipient.Last {
		d.CloseWrite() // it may mark the end of the response
	}
}

// responseRoom implements [requester].
func (x *exchange) responseRoom() int {
	n := x.down.room()
	switch {
	case !x.responding:
		return min(max(n, minRead), x.client.w.compressor.roomFor(&x.compression)) // the header needs no window
	case x.encoding != nil && n > 0:
		return min(n, x.encoding.room())
	}
	return n
}

// minRead is the smallest useful size of a read.
const minRead = 4 << 10

// responseDrained is called when the client can take more data.
func (x *exchange) responseDrained() { x.trip.resume() }

// clientBacklog implements [requester].
func (x *exchange) clientBacklog() progress { return x.down.backlog() }

// roundTripFailed implements [requester].
func (x *exchange) roundTripFailed(f failure) {
	r := f.refusal()
	switch {
	case f.cause == causeSlowReader:
		x.finish(conclusion{kind: stalled, code: message.Cancel, refused: true, why: r.why})
	case x.trip.abandoned:
		x.finish(conclusion{kind: broken, code: message.Cancel})
	case x.responding || f.cause == causeReset && x.forwardsReset(f.code):
		x.finish(conclusion{kind: broken, code: f.resetCode(), refused: true, why: r.why})
	case f.cause == causeNotKept && x.version == versionHTTP2:
		x.finish(conclusion{kind: broken, code: message.Refused, refused: true, why: r.why})
	case f.cause == causeNotKept:
		x.refuseWith([]byte(retrySoon), r.status, r.why, r.text)
	case f.cause == causeReset && x.grpc:
		x.reply(&ownResponse{status: r.status, content: r.text, grpcStatus: grpcStatusOfReset(f.code), refusal: r})
	default:
		x.refuse(r.status, r.why, r.text)
	}
}

// forwardsReset reports whether the client gets a server's reset as it is, although no response has begun. Browsers get 502, and with it
// the error page, if the server only reports an internal error.
func (x *exchange) forwardsReset(code message.ResetCode) bool {
	return x.version == versionHTTP2 && (x.grpc || code != message.InternalError && code != message.NoError)
}

// switchProtocols forwards a response with status 101, and then all data in both directions without inspecting it. early is the data after
// the header.
func (x *exchange) switchProtocols(r *message.Response, u *http1Upstream, early []byte) {
	d, c := x.down.(*http1Downstream), x.client // only HTTP/1.1 has upgrades
	x.record.status = http.StatusSwitchingProtocols
	x.responseHeader(r)
	c.Write(early)
	u.Write(d.input.held)
	x.trip.detach()
	x.finish(conclusion{kind: switched})
	t := &tunnel{attempt: &x.trip.attempt}
	t.join(&c.Conn, &u.Conn)
	if d.halfClosed {
		t.sides[0].End()
	}
}
