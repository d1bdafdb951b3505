package proxy

import (
	"errors"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/stats"
)

// http2Session is a client connection that uses HTTP/2. Each of its streams is served like an HTTP/1.1 client, so that routing, retries,
// limits and logging are implemented only once: requests are translated when they arrive, and responses before they are sent.
type http2Session struct {
	*client // the connection, which has no requests of its own
	http2Peer

	taken     uint32 // bytes that the client had received when the timeout was set
	announced bool   // the client has been notified that the connection will end
	ending    bool   // no more streams are accepted
}

// clientStream is one request.
type clientStream struct {
	http2Stream
	client client
	on     *http2Session
}

// speakHTTP2 changes the connection to HTTP/2.
func (c *client) speakHTTP2() *http2Session {
	h := &http2Session{client: c, http2Peer: http2Peer{core: http2.NewServer(), worker: c.w, transport: &c.Conn}}
	c.served = true
	c.Handle(h)
	c.Expire(c.timeouts().Request)
	h.scheduleSend()
	return h
}

// Data implements [loop.Handler].
func (h *http2Session) Data(b []byte) {
	h.input.feed(h.w.Loop, b, h)
	if h.Closed() {
		h.input.forget(h.w.Loop)
	}
}

// work implements [consumer].
func (h *http2Session) work(b []byte) []byte {
	h.reads()
	for !h.Closed() {
		if len(h.core.Out) >= 64<<10 {
			h.Flush()
			h.reads()
		}
		if h.Pending() > 1<<20 { // the client does not read
			h.Pause()
			return b
		}
		n, e, err := h.core.Next(b)
		if err != nil {
			h.w.log.Debug("invalid HTTP/2 frame from a client", "client", h.from, "error", err)
			h.w.counts.Refused[stats.BadRequest].Add(1)
			h.end()
			return nil
		}
		if n == 0 {
			return b
		}
		b = b[n:]
		h.event(&e)
	}
	return nil
}

// end closes the connection after sending the buffered frames.
func (h *http2Session) end() {
	h.loseStreams()
	h.Flush()
	h.Linger()
}

func (h *http2Session) event(e *http2.Event) {
	switch e.Kind {
	case http2.Headers:
		h.open(e)
	case http2.Data, http2.Trailers:
		if s, ok := e.Stream.Owner.(*clientStream); ok {
			s.receive(e)
		}
	case http2.Reset:
		if s, ok := e.Stream.Owner.(*clientStream); ok {
			s.lost()
		}
		h.streamEnded()
	case http2.Malformed:
		h.w.counts.Refused[stats.BadRequest].Add(1)
	case http2.Writable:
		if e.Stream == nil {
			h.sendBuffered()
		} else if s, ok := e.Stream.Owner.(*clientStream); ok && len(s.held) > 0 && !h.Blocked() {
			s.drain()
		}
	}
}

var (
	errCancelled = errors.New("the client cancelled the request")
	errLargeHead = &http1.Error{Status: 431, Reason: "the header exceeds 64 KiB"}
)

// open starts a request.
func (h *http2Session) open(e *http2.Event) {
	s := &clientStream{on: h, client: client{w: h.w, listener: h.listener, from: h.from, secure: h.secure, overLimit: h.overLimit, stream: true}}
	s.http2Stream = http2Stream{http2Peer: &h.http2Peer, core: e.Stream, conn: &s.client.Conn, owner: s}
	e.Stream.Owner, s.client.http2 = s, s
	h.w.Stream(&s.client.Conn, &h.client.Conn, &s.client, s)
	if h.Expire(h.timeouts().Client); h.w.draining {
		h.announce()
		h.Expire(drainGrace)
	}
	if h.overLimit {
		h.announce()
		h.ending = true
	}
	if e.TooLarge {
		s.client.refuse(errLargeHead)
		return
	}
	h.w.text = e.AppendRequest(h.w.text[:0])
	s.client.Data(h.w.text)
}

// receive forwards a part of the request body, or its trailers.
func (s *clientStream) receive(e *http2.Event) {
	if s.client.Closed() {
		return
	}
	b := e.Data
	switch s.client.body.framing {
	case http1.NoBody:
		b = nil
	case http1.Chunked:
		b = e.AppendBody(s.worker.text[:0])
		s.worker.text = b[:0]
	}
	s.deliver(b, len(e.Data))
}

// Send implements [loop.Transport].
func (s *clientStream) Send(b []byte) { s.send(b) }

// sendHead implements [streamOwner].
func (s *clientStream) sendHead(b []byte) int {
	r := &s.worker.reply
	if err := r.Parse(b, s.client.toHead); err != nil {
		s.worker.log.Error("failed to translate a response to HTTP/2", "error", err)
		s.complete = true
		s.on.core.Reset(s.core, http2.InternalError)
		return len(b)
	}
	s.translate(r)
	return r.Size
}

// respond sends the header of a server's response as it is.
func (s *clientStream) respond(r *http1.Response) {
	if !s.client.Closed() && !s.complete {
		s.scheduleSend()
		s.translate(r)
	}
}

func (s *clientStream) translate(r *http1.Response) {
	s.began = r.Status >= 200
	s.body = bodyOf(&r.Head)
	s.complete = s.began && r.Framing == http1.NoBody
	s.on.core.SendResponse(s.core, r, s.complete)
}

// Finish implements [loop.Transport].
func (s *clientStream) Finish(reset bool) {
	s.scheduleSend()
	switch {
	case !s.complete && !reset && s.began && s.body.framing == http1.UntilClose:
		s.complete = true
		if len(s.held) == 0 {
			s.on.core.Send(s.core, nil, true)
		}
	case !s.complete || reset && len(s.held) > 0:
		s.resetStream(http2.InternalError)
		return
	}
	if len(s.held) == 0 {
		s.sent()
	}
}

// sent implements [streamOwner].
func (s *clientStream) sent() {
	s.on.core.Reset(s.core, http2.NoError) // has no effect if the request is complete (RFC 9113, section 8.1)
	s.on.streamEnded()
}

// resetStream resets the stream.
func (s *clientStream) resetStream(code http2.ErrCode) {
	s.forget()
	s.on.core.Reset(s.core, code)
	s.on.streamEnded()
}

// lost cancels the request after the client has reset its stream or closed the connection.
func (s *clientStream) lost() {
	s.forget()
	s.complete = true
	s.client.Lose(errCancelled)
}

// streamEnded is called when a stream has ended.
func (h *http2Session) streamEnded() {
	switch {
	case h.core.Streams() > 0 || h.Closed():
	case h.ending:
		h.Flush()
		h.Close()
	case h.w.draining:
		h.Expire(drainGrace)
	default:
		h.Expire(h.timeouts().KeepAlive)
	}
}

func (h *http2Session) loseStreams() {
	h.core.Each(func(x *http2.Stream) {
		if s, ok := x.Owner.(*clientStream); ok {
			s.lost()
		}
	})
}

// End implements [loop.Handler]. A client that has closed its side cannot receive large responses either, because it grants no flow control
// windows.
func (h *http2Session) End() {
	h.input.forget(h.w.Loop)
	h.loseStreams()
	h.Close()
}

// Lost implements [loop.Handler].
func (h *http2Session) Lost(error) {
	h.input.forget(h.w.Loop)
	h.loseStreams()
}

// Drained implements [loop.Handler].
func (h *http2Session) Drained() {
	h.Resume()
	h.Data(nil)
	h.sendBuffered()
}

// Passed implements [loop.Handler].
func (h *http2Session) Passed() {}

// Expired implements [loop.Handler].
func (h *http2Session) Expired() {
	if h.core.Streams() == 0 {
		h.core.GoAway(http2.NoError, "")
		h.end()
		return
	}
	h.scheduleSend()
	if h.w.draining && !h.ending {
		h.ending = true
		h.core.GoAway(http2.NoError, "")
	}
	h.resetStalled()
	if h.Blocked() && h.Sent() == h.taken && h.core.Streams() == 0 {
		h.Abort()
		return
	}
	h.taken = h.Sent()
	h.Expire(h.timeouts().Client)
}

// resetStalled resets streams whose client does not read the rest of a completed response. Active requests have their own timeouts.
func (h *http2Session) resetStalled() {
	h.core.Each(func(x *http2.Stream) {
		s, ok := x.Owner.(*clientStream)
		if !ok || !s.client.Closed() || len(s.held) == 0 {
			return
		}
		if n := s.client.Sent(); n != s.lastSent {
			s.lastSent = n
			return
		}
		h.w.counts.Refused[stats.SlowReader].Add(1)
		s.resetStream(http2.Cancel)
	})
}

// drain asks the client to open another connection. As with HTTP/1.1, an idle client can still send a request before it receives the
// notification.
func (h *http2Session) drain() {
	if h.core.Streams() > 0 {
		h.announce()
	}
	h.Expire(drainGrace)
}

// announce notifies the client that the connection will end. Requests that are already on their way are served.
func (h *http2Session) announce() {
	if !h.announced {
		h.announced = true
		h.core.Announce()
		h.scheduleSend()
	}
}
