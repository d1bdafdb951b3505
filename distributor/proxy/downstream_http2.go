package proxy

import (
	"time"

	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/stats"
)

// http2Session is the handler of an HTTP/2 client.
type http2Session struct {
	http2Conn
	client    *client
	relay     *http2Relay // the latest one; nil before an upgrade
	relayed   bool        // the peer is the http2Relay of a replaced process
	announced bool        // the client has been notified that the connection will end
	ending    bool        // the connection is closed after its last stream
	aged      bool        // it has had a request after max_connection_age
	awaited   bool        // the timeout for the next request header is running
}

// Limits of what may wait for an HTTP/2 client. The lower ones apply while the loop is crowded.
const (
	maxPendingToClient, maxPendingCrowded = 512 << 10, 64 << 10 // in the socket's buffer; then its frames are no longer read
	maxHeld, maxHeldCrowded               = 16 << 20, 1 << 20   // in the buffers of its streams; then new streams are refused
	maxIncompleteCrowded                  = 64 << 10            // of a header block
)

// speakHTTP2 changes the connection to HTTP/2.
func (c *client) speakHTTP2() *http2Session {
	h := &http2Session{client: c, awaited: true}
	h.http2Conn = http2Conn{w: c.w, conn: &c.Conn, core: http2.NewServer(), side: h}
	c.Handle(h)
	c.Expire(c.timeouts().Request)
	h.prepare()
	return h
}

// maxPending implements [http2Side].
func (h *http2Session) maxPending() int {
	if h.w.Crowded() {
		return maxPendingCrowded
	}
	return maxPendingToClient
}

// incomplete implements [http2Side]. It applies the limits for incomplete headers. Unlike a stream, a header block cannot be cancelled.
func (h *http2Session) incomplete(b []byte) {
	switch {
	case !h.core.BeginsHeader(b):
	case len(b) > maxIncompleteCrowded && h.w.Crowded():
		h.w.counts.Refuse(stats.TooLarge)
		h.core.GoAway(http2.EnhanceYourCalm, errCrowded.Reason)
		h.close()
	case !h.awaited && h.core.Streams() == 0 && !h.drains():
		h.awaited = true
		h.conn.Expire(h.client.timeouts().Request)
	}
}

// violated implements [http2Side].
func (h *http2Session) violated(err error) {
	h.w.log.Debug("invalid HTTP/2 frame from a client", "client", h.client.from, "error", err)
	h.w.counts.Refuse(stats.BadRequest)
	h.close()
}

// close closes the connection after the frames so far.
func (h *http2Session) close() {
	h.Lost(nil)
	h.writeFrames()
	h.conn.Linger()
}

// event implements [http2Side].
func (h *http2Session) event(e *http2.Event) int {
	var s *http2Downstream
	if e.Stream != nil {
		if relayed, ok := e.Stream.Owner.(*relayedStream); ok {
			relayed.event(e)
			return costOfPiece
		}
		s, _ = e.Stream.Owner.(*http2Downstream)
	}
	switch {
	case e.Kind == http2.Headers:
		h.open(e)
		return costOfRequest
	case e.Kind == http2.Malformed:
		h.w.counts.Refuse(stats.BadRequest)
		return costOfRequest
	case e.Kind == http2.Writable && s == nil:
		h.writable(nil)
		return costOfPiece + len(h.waiting)
	case s == nil:
	case e.Kind == http2.Writable:
		h.writable(&s.http2Stream)
	case e.Kind == http2.Reset:
		s.lost(resetCodeOf(e))
		h.streamEnded()
	default:
		s.receive(e)
	}
	return costOfPiece
}

// resetCodeOf returns the code with which to pass on the reset of a client.
func resetCodeOf(e *http2.Event) message.ResetCode {
	if e.Violation {
		return message.Cancel
	}
	return message.ResetCode(e.Code)
}

// open starts a request.
func (h *http2Session) open(e *http2.Event) {
	w, c := h.w, h.client
	h.awaited = false
	if c.certificateExpired() {
		h.refuse(e.Stream)
		return
	}
	if h.holdsTooMuch() {
		w.counts.Refuse(stats.MemoryLimit)
		h.core.Reset(e.Stream, http2.RefusedStream)
		return
	}
	h.aged = h.aged || c.aged()
	switch {
	case h.drains() && !h.announced:
		h.drain()
	case h.core.Streams() == 1 && !h.drains():
		c.Expire(c.timeouts().Client)
	}
	if c.overLimit {
		h.announce()
		h.ending = true
	}
	if h.relayStream(e) {
		return
	}
	if w.successor.Differs {
		h.refuse(e.Stream)
		return
	}
	s := w.http2Exchanges.get()
	s.session, s.on, s.core, s.owner = h, &h.http2Conn, e.Stream, s
	e.Stream.Owner, s.received = s, e.End
	x := &s.exchange
	x.client, x.down, x.version = c, s, versionHTTP2
	if err := e.Request(&w.request, &w.cookies); err != nil {
		x.reject(err)
		return
	}
	x.start(&w.request)
}

// refuse makes the client repeat a request on another connection.
func (h *http2Session) refuse(s *http2.Stream) {
	h.core.Reset(s, http2.RefusedStream)
	h.dismiss()
}

// holdsTooMuch reports whether new streams must be refused. A trusted proxy is exempt, because its streams belong to different
// clients; the budget resets the largest instead.
func (h *http2Session) holdsTooMuch() bool {
	c := h.client
	return (h.held > maxHeld || h.w.Crowded() && h.buffered() > maxHeldCrowded) && !within(c.listener.config().ForwardedFrom, c.from.Addr())
}

// streamEnded is called when a stream has ended.
func (h *http2Session) streamEnded() {
	switch c := h.client; {
	case h.core.Streams() > 0 || c.Closed():
	case h.ending || h.core.Exhausted():
		h.writeFrames()
		c.Linger()
	case h.drains():
		c.Expire(drainGrace)
	default:
		c.Expire(c.timeouts().KeepAlive)
	}
}

func (h *http2Session) eachStream(f func(*http2Downstream)) {
	h.core.Each(func(x *http2.Stream) {
		if s, ok := x.Owner.(*http2Downstream); ok {
			f(s)
		}
	})
}

// End implements [loop.Handler]. A client that has closed its side cannot receive large responses either, because it grants no flow control
// windows.
func (h *http2Session) End() {
	h.Lost(nil)
	h.conn.Close()
}

// Lost implements [loop.Handler].
func (h *http2Session) Lost(error) {
	h.input.forget(h.w.Loop)
	h.eachStream(func(s *http2Downstream) { s.lost(message.Cancel) })
	h.eachRelayed(func(s *relayedStream) { s.abort(message.Cancel) })
}

// Expired implements [loop.Handler].
func (h *http2Session) Expired() {
	c, w := h.client, h.w
	limit := c.timeouts().Client
	h.prepare()
	switch {
	case h.core.Streams() == 0:
		if h.core.BeginsHeader(h.input.held) && !w.draining {
			w.counts.Refuse(stats.SlowClient)
		}
		h.core.GoAway(http2.NoError, "")
		h.close()
		return
	case c.Blocked() && w.Now()-max(c.LastSent(), c.LastDelivery()) >= h.readerTimeout():
		h.ending = true
		h.eachStream(func(s *http2Downstream) { s.giveUp() })
		c.Abort()
		h.Lost(nil)
		return
	case h.drains() && !h.ending:
		h.ending = true
		h.core.GoAway(http2.NoError, "")
	}
	c.Expire(limit)
	if !h.relayed {
		h.eachRelayed(func(s *relayedStream) { s.expire(limit) })
	}
	// Active requests have the timeouts of their round trips.
	h.eachStream(func(s *http2Downstream) {
		if x := &s.exchange; x.done && s.held.used() && w.Now()-max(s.backlog().last, c.LastDelivery()) >= x.trip.readerTimeout(c) {
			s.giveUp()
		}
	})
}

// readerTimeout returns how long the connection may take no data at all: the longest timeout of its responses.
func (h *http2Session) readerTimeout() time.Duration {
	longest := h.client.timeouts().Client
	h.eachStream(func(s *http2Downstream) { longest = max(longest, s.exchange.trip.readerTimeout(h.client)) })
	return longest
}

// drains reports whether the connection is being ended gracefully.
func (h *http2Session) drains() bool { return h.w.draining || h.aged }

// drain implements [drainer]. As with HTTP/1.1, an idle client can still send a request before it receives the notification.
func (h *http2Session) drain() {
	if h.core.Streams() > 0 || !h.w.hurries {
		h.announce()
	}
	h.conn.Expire(drainGrace)
}

// announce notifies the client that the connection will end. Requests that are already on their way are served.
func (h *http2Session) announce() {
	if !h.announced {
		h.announced = true
		h.prepare()
		h.core.Announce()
	}
}

// buffered implements [memoryHolder].
func (h *http2Session) buffered() int {
	n := h.conn.Pending() + cap(h.input.held) + h.held
	h.eachStream(func(s *http2Downstream) { n += s.exchange.buffered() })
	if r := h.relay; r != nil {
		n += r.conn.Pending() + r.held
	}
	return n
}

// http2Downstream is the stream of one request. It outlives its exchange until the client has taken the whole response.
type http2Downstream struct {
	http2Stream
	session  *http2Session
	exchange exchange

	received bool       // the client has ended its side of the stream
	timer    loop.Timer // see complete
}

// receive forwards a part of the request body, or its trailers.
func (s *http2Downstream) receive(e *http2.Event) {
	p, err := e.Part(&s.on.w.receivedTrailers)
	s.received = e.End
	switch {
	case s.exchange.done && s.received && !s.held.used():
		s.close(message.NoError)
		return
	case s.exchange.done:
	case err != nil:
		s.exchange.reject(err)
	default:
		s.exchange.requestBody(p)
	}
	s.unacknowledged += len(e.Data)
	s.resume()
}

// resume implements [downstream].
func (s *http2Downstream) resume() {
	if s.unacknowledged > 0 && s.exchange.acceptsBody() {
		s.acknowledge()
	}
}

// backlog implements [downstream]. A relay reopens its window in large steps, so only its process can detect a client that stops reading.
func (s *http2Downstream) backlog() progress {
	p := s.http2Stream.backlog()
	if p.waiting && s.session.relayed {
		p.last = s.on.w.Now()
	}
	return p
}

// sendHeader implements [downstream].
func (s *http2Downstream) sendHeader(r *message.Response) {
	s.on.prepare()
	s.on.core.WriteResponse(s.core, r)
	s.on.flushIfLarge()
}

// sendBody implements [downstream].
func (s *http2Downstream) sendBody(p message.Part) { s.send(p) }

// drained is called when the stream can take more data.
func (s *http2Downstream) drained() {
	if s.exchange.done {
		s.complete()
		return
	}
	s.exchange.responseDrained()
}

// end implements [downstream].
func (s *http2Downstream) end(c conclusion) {
	switch {
	case c.kind == cancelled:
	case c.kind != completed:
		s.close(c.code)
	case !s.held.used():
		s.complete()
	}
}

// resetDelay is how long the rest of a request body is discarded before the stream is reset. curl drops a response that arrives together
// with the reset.
const resetDelay = time.Second

// complete closes the stream after its whole response. If the request is incomplete, that takes a reset (RFC 9113, section 8.1).
func (s *http2Downstream) complete() {
	if s.received || s.exchange.grpc {
		s.close(message.NoError)
		return
	}
	s.acknowledge()
	s.on.w.StartTimer(&s.timer, resetDelay, s)
}

// Expired implements [loop.Expirer].
func (s *http2Downstream) Expired() {
	defer s.on.conn.Rescue()
	s.close(message.NoError)
}

func (s *http2Downstream) close(code message.ResetCode) {
	s.reset(code)
	s.recycle()
	s.session.streamEnded()
}

// giveUp resets the stream, because the client does not read.
func (s *http2Downstream) giveUp() {
	if !s.exchange.done {
		s.exchange.roundTripFailed(failure{cause: causeSlowReader})
		return
	}
	s.on.w.counts.Refuse(stats.SlowReader)
	s.close(message.Cancel)
}

// lost cancels the request after the client has reset its stream or closed the connection.
func (s *http2Downstream) lost(code message.ResetCode) {
	s.exchange.cancel(code)
	s.forget()
	s.recycle()
}

func (s *http2Downstream) recycle() {
	if s.core.Owner != nil {
		s.core.Owner = nil
		s.on.w.StopTimer(&s.timer)
		s.on.w.http2Exchanges.put(s)
	}
}
