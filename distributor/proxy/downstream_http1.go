package proxy

import (
	"bytes"
	"math"
	"net/http"
	"net/netip"
	"strings"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/stats"
)

// http1Downstream is the handler of an HTTP/1 client. It serves one request at a time; pipelined requests wait in input.
type http1Downstream struct {
	*client
	input      input
	phase      phase
	served     bool // the connection has had a request
	halfClosed bool // the client has closed its side of the connection
	scheduled  bool // Continue will process the input
	streamed   bool // the last response was a stream, whose consumer may still be working through its end

	current *http1Exchange // non-nil in the phases receiving and responding
}

// http1Exchange is an exchange with its framing.
type http1Exchange struct {
	exchange
	reader    http1.BodyReader
	writer    http1.BodyWriter
	recipient http1.Recipient
	final     bool  // the client has announced that it sends no further requests
	expects   bool  // the client may wait for 100 (Continue), and omit the body without it
	spliced   bool  // a splice of the body has begun but not completed, so reader does not know its position
	probed    uint8 // bytes of the status line that were sent in advance: see probe
}

// phase is the state of an HTTP/1 connection.
type phase uint8

const (
	idle          phase = iota // between requests
	readingHeader              // a part of a request header has been received
	receiving                  // the request is incomplete
	responding                 // the request is complete, the response is not
	ended                      // no further request is served: the connection is closed, or another handler has it
)

// typicalHead is the size that nearly all request headers stay below.
const typicalHead = 8 << 10

// accept starts to serve a client without TLS.
func (w *worker) accept(ln *listener, fd int, from netip.AddrPort) {
	d := &http1Downstream{client: w.newClient(ln, from)}
	if !d.adopt(fd, d) {
		return
	}
	d.GiveUp(d.timeouts().Client)
	w.accepted(ln)
	if !d.proxied {
		d.limitConnections()
	}
}

// Data implements [loop.Handler].
func (d *http1Downstream) Data(b []byte) {
	d.input.feed(d.w.Loop, b, d)
	d.resume()
}

// Continue implements [loop.Task].
func (d *http1Downstream) Continue() {
	defer d.Rescue()
	d.scheduled = false
	if !d.Closed() && d.phase != ended {
		d.Data(nil)
	}
}

// schedule processes the buffered input after the other connections have had their turn.
func (d *http1Downstream) schedule() {
	if !d.scheduled {
		d.scheduled = true
		d.w.Later(d)
	}
}

// consume implements [consumer].
func (d *http1Downstream) consume(b []byte) []byte {
	if !d.served {
		var ready bool
		if b, ready = d.readPreamble(b); !ready {
			return b
		}
	}
	var time share
	for len(b) > 0 && !d.Closed() && !d.scheduled {
		n, cost := 0, costOfPiece
		switch {
		case d.phase == receiving:
			n = d.readBody(b)
		case d.phase <= readingHeader && !d.Blocked(): // a client that does not read gets no further responses
			n, cost = d.readHeader(b), costOfRequest
		}
		if n == 0 {
			return b
		}
		b = b[n:]
		if len(b) > 0 && time.spend(cost) {
			d.schedule()
		}
	}
	if len(b) == 0 && d.phase == receiving && !d.Closed() {
		d.spliceRequest()
	}
	return b
}

// readPreamble handles what can precede the first request, and reports whether rest is the beginning of that request.
func (d *http1Downstream) readPreamble(b []byte) (rest []byte, ready bool) {
	if d.proxied {
		var valid bool
		if b, valid = d.readProxyHeader(b); !valid {
			d.reject(errProxyHeader)
			return nil, false
		}
		if d.proxied {
			return b, false
		}
		d.limitConnections()
	}
	if bytes.HasPrefix(b, []byte(http2.Preface)) && !d.Closed() { // the client has prior knowledge of HTTP/2 (RFC 9113, section 3.3)
		d.phase = ended
		d.speakHTTP2().Data(b)
		return nil, false
	}
	return b, len(b) < 3 || len(b) >= len(http2.Preface) || !strings.HasPrefix(http2.Preface, string(b))
}

// readHeader starts the request at the beginning of b. It returns the length of the header, or 0 if that is incomplete.
func (d *http1Downstream) readHeader(b []byte) int {
	if d.phase == idle && string(b) == "\r\n" { // some clients send an empty line after a body (RFC 9112, section 2.2)
		return len(b)
	}
	if d.w.successor.HandOver != nil && d.handOver(b) {
		return len(b)
	}
	r, err := &d.w.parsedRequest, http1.ErrIncomplete
	if d.input.headerEnded(b) {
		err = r.Parse(b)
	}
	switch {
	case d.certificateExpired():
		d.dismiss()
		return len(b)
	case err == nil:
		d.begin(r)
		return r.Size
	case err != http1.ErrIncomplete:
		d.reject(err.(*http1.Error))
		return len(b)
	case len(b) > typicalHead && !d.admitLargeHeader():
		d.reject(errCrowded)
		return len(b)
	}
	d.input.seen = len(b)
	if d.phase == idle {
		d.phase = readingHeader
		d.Expire(d.timeouts().Request)
	}
	return 0
}

// headerEnded reports whether it is worth parsing a header. It avoids parsing an incomplete one repeatedly.
func (in *input) headerEnded(b []byte) bool {
	if in.seen == 0 {
		return true
	}
	_, ended := http1.Ended(b, in.seen)
	if ended {
		in.seen = 0
	}
	return ended
}

func (d *http1Downstream) begin(r *http1.Request) {
	d.Expire(0)
	if d.halfClosed {
		d.Expire(probeInterval)
	}
	d.headerEnded()
	d.served, d.phase = true, responding
	if r.Framing != http1.NoBody {
		d.phase = receiving
	}
	x := d.newExchange(version(r.Minor))
	x.reader = r.Body(false)
	x.final = r.Close || r.Minor == 0 && !r.KeepAlive
	x.recipient = http1.Recipient{Legacy: r.Minor == 0, ToHead: string(r.Method) == "HEAD", Last: x.final}
	r.Message(&d.w.request)
	x.expects = d.phase == receiving && d.w.request.Has("expect")
	x.start(&d.w.request)
}

// reject responds to an invalid or incomplete header. The connection is closed, because the next request could not be found.
func (d *http1Downstream) reject(err *http1.Error) {
	d.phase = receiving
	d.newExchange(versionHTTP11).reject(err)
}

func (d *http1Downstream) newExchange(v version) *http1Exchange {
	x := d.w.http1Exchanges.get()
	x.client, x.down, x.version = d.client, d, v
	d.current = x
	return x
}

// readBody forwards the next part of the body, and returns the number of bytes that it has consumed.
func (d *http1Downstream) readBody(b []byte) int {
	if d.current.spliced { // the server no longer reads. The request stays incomplete, so the connection ends after the response
		return len(b)
	}
	n, p, err := d.current.reader.Next(b, &d.w.parsedTrailers)
	switch {
	case err != nil && d.current.done:
		d.end(conclusion{kind: broken})
		return len(b)
	case err != nil:
		d.current.reject(err.(*http1.Error))
		return len(b)
	}
	if len(p.Data) > 0 || p.End {
		d.forwardBody(p)
	}
	return n
}

func (d *http1Downstream) forwardBody(p message.Part) {
	if p.End {
		d.phase = responding
	}
	if p.End && d.current.done { // the body was discarded
		d.end(conclusion{kind: completed})
		return
	}
	d.current.requestBody(p)
}

// Passed implements [loop.Handler].
func (d *http1Downstream) Passed() {
	d.current.spliced = false
	d.forwardBody(d.current.reader.SkipBulk())
	d.resume()
}

// resume implements [downstream]. It decides whether to read from the client, and is called after every change of the state.
func (d *http1Downstream) resume() {
	switch {
	case d.input.busy: // Data calls it again
	case d.Closed() || d.phase == ended:
		d.input.forget(d.w.Loop)
	case d.halfClosed && d.needsInput():
		d.Lost(nil)
		d.Close()
	case d.Passing():
	case d.scheduled, len(d.input.held) > http1.MaxHead, d.phase == receiving && !d.current.acceptsBody():
		d.Pause()
	default:
		d.Resume()
	}
}

// needsInput reports whether nothing can happen unless the client sends more.
func (d *http1Downstream) needsInput() bool {
	waitsForReader := d.phase == idle && len(d.input.held) > 0 && d.Blocked()
	return d.phase != responding && !d.scheduled && !waitsForReader
}

// sendHeader implements [downstream].
func (d *http1Downstream) sendHeader(r *message.Response) {
	x, w := d.current, d.w
	x.expects = x.expects && r.Status != http.StatusContinue
	if r.Status >= 200 {
		x.recipient.Last = x.recipient.Last || d.endsAfterResponse()
	}
	if d.relayedTo != nil && r.Status >= 200 {
		r.Length = max(r.Length, message.Unknown) // chunks, because a Unix socket has no reset that could mark an incomplete body
	}
	w.scratch, x.writer = http1.AppendResponse(w.scratch[:0], r, &x.recipient)
	d.Write(w.scratch[x.probed:])
	x.probed = 0
}

// endsAfterResponse reports whether the response that begins now announces the end of the connection. If that would cut off an upload, it
// is left to the next response.
func (d *http1Downstream) endsAfterResponse() bool {
	if d.phase == receiving {
		return !d.current.expectsRest()
	}
	return d.w.draining || d.overLimit || d.aged() || d.relayedTo != nil // a replaced process ends when its clients have reconnected
}

// expectsRest reports whether the client should complete its request after an early response. If the response announces the end of the
// connection, clients stop sending.
func (x *http1Exchange) expectsRest() bool {
	t := &x.trip
	return t.finishesUpload && !t.done && !t.lastOnConnection && !x.expects
}

// sendBody implements [downstream].
func (d *http1Downstream) sendBody(p message.Part) { d.w.writePart(&d.Conn, &d.current.writer, &p) }

// room implements [downstream].
func (d *http1Downstream) room() int {
	if d.Blocked() {
		return 0
	}
	return math.MaxInt
}

// backlog implements [downstream].
func (d *http1Downstream) backlog() progress { return progress{d.Blocked(), d.LastSent()} }

// end implements [downstream].
func (d *http1Downstream) end(c conclusion) {
	x, incomplete := d.current, d.phase == receiving
	if c.kind == completed && incomplete && !x.recipient.Last && !x.spliced { // discard the rest: the client may send another request
		d.Expire(d.timeouts().Client)
		d.resume()
		return
	}
	d.current, d.phase = nil, ended
	if c.kind == switched { // the tunnel keeps the attempt
		d.resume()
		return
	}
	d.streamed = c.kind == completed && x.trip.awaitsConsumer()
	if d.streamed {
		d.AwaitReader(x.trip.readerTimeout(d.client))
	}
	d.w.http1Exchanges.put(x)
	switch {
	case c.kind == cancelled:
		return
	case c.kind == stalled:
		d.Abort()
	case c.kind == broken && x.writer.Framing() == http1.UntilClose:
		d.Break() // a regular end would indicate a complete response
	case c.kind == broken, incomplete, x.recipient.Last && (!x.final || len(d.input.held) > 0):
		d.Linger()
	case x.recipient.Last:
		d.Close()
	default:
		d.awaitRequest()
	}
	d.resume()
}

func (d *http1Downstream) awaitRequest() {
	d.phase = idle
	if d.w.hurries {
		d.Expire(drainGrace)
	} else {
		d.Expire(d.timeouts().KeepAlive)
	}
	if len(d.input.held) > 0 && !d.input.busy {
		d.schedule()
	}
}

// End implements [loop.Handler]. A client that has closed its side of the connection still gets the responses to its requests.
func (d *http1Downstream) End() {
	d.halfClosed = true
	if d.current != nil {
		d.current.clientLeft()
		d.Expire(probeInterval)
		d.dropInShortage()
	}
	d.resume()
}

// Lost implements [loop.Handler].
func (d *http1Downstream) Lost(error) {
	d.input.forget(d.w.Loop)
	if d.current != nil {
		d.current.cancel(message.Cancel) // clients usually end event streams this way
	}
}

// Drained implements [loop.Handler].
func (d *http1Downstream) Drained() {
	if d.current != nil {
		d.current.responseDrained()
	} else if len(d.input.held) > 0 {
		d.schedule()
	}
}

// Expired implements [loop.Handler]. During an exchange, its round trip has the timeouts.
func (d *http1Downstream) Expired() {
	w := d.w
	switch left := max(d.LastSent(), d.LastDelivery()) + d.timeouts().Client - w.Now(); {
	case d.current != nil && d.current.done: // the rest of the body does not arrive
		d.end(conclusion{kind: broken})
	case d.current != nil:
		d.probe()
	case d.Blocked() && left > 0: // slow, but still reading
		d.Expire(left)
	case d.Blocked() && !d.streamed:
		w.counts.Refuse(stats.SlowReader)
		d.Abort()
	case d.phase == readingHeader:
		d.reject(errSlowHeader)
	default:
		if !d.served && !w.draining {
			w.counts.Refuse(stats.Silent)
		}
		d.Close()
	}
	d.resume()
}

// drain implements [drainer].
func (d *http1Downstream) drain() {
	if d.phase == idle && d.w.hurries {
		d.Expire(drainGrace)
	}
}

// buffered implements [memoryHolder].
func (d *http1Downstream) buffered() int {
	n := d.Pending() + cap(d.input.held)
	if d.current != nil {
		n += d.current.buffered()
	}
	return n
}
