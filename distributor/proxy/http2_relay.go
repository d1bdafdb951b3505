package proxy

import (
	"time"

	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/stats"
)

// http2Relay carries the streams that a client opens after an upgrade to the current process, which applies its routes, limits and
// timeouts to them. It belongs to one client connection, and ends with its last stream.
type http2Relay struct {
	http2Conn
	socket  loop.Conn
	session *http2Session
	ready   bool // the current process has accepted the client
}

// relayedStream is one half of a relayed request: the client's stream, or the one to the current process.
type relayedStream struct {
	http2Stream
	relay    *http2Relay
	peer     *relayedStream
	received bool // the other end has ended its side of the stream
	orphaned bool // peer has ended after a complete message; the stream is reset when it has sent that
}

// relayStream passes a new request to the current process, and reports whether it has.
func (h *http2Session) relayStream(e *http2.Event) bool {
	w := h.w
	if w.successor.HandOver == nil || e.Request(&w.request, &w.cookies) != nil {
		return false
	}
	if h.relay == nil || h.relay.conn.Closed() || !h.relay.core.Room() {
		r := &http2Relay{session: h}
		r.http2Conn = http2Conn{w: w, conn: &r.socket, core: http2.NewClient(), side: r}
		if !h.client.connectSuccessor(r.conn, r, true) {
			return false
		}
		h.relay = r
	}
	r := h.relay
	down, up := &relayedStream{relay: r, received: e.End}, &relayedStream{relay: r}
	down.peer, up.peer, e.Stream.Owner = up, down, down
	down.http2Stream = http2Stream{on: &h.http2Conn, core: e.Stream, owner: down}
	up.http2Stream = http2Stream{on: &r.http2Conn, core: r.core.Open(up), owner: up}
	r.prepare()
	r.core.WriteRequest(up.core, &w.request, h.client.scheme())
	return true
}

// eachRelayed calls f for the open streams of a connection that are relayed.
func (p *http2Conn) eachRelayed(f func(*relayedStream)) {
	p.core.Each(func(x *http2.Stream) {
		if s, ok := x.Owner.(*relayedStream); ok {
			f(s)
		}
	})
}

// event handles a frame of the stream.
func (s *relayedStream) event(e *http2.Event) {
	w, to := s.on.w, s.peer
	switch {
	case e.Kind == http2.Writable:
		s.on.writable(&s.http2Stream)
	case e.Kind == http2.Reset:
		s.lost(resetCodeOf(e))
	case e.Kind != http2.Headers:
		s.receive(e)
	case e.Response(&w.response, false) != nil:
		s.abort(message.InternalError)
	default:
		s.received = e.End
		to.on.prepare()
		to.on.core.WriteResponse(to.core, &w.response)
	}
	s.relay.streamEnded()
}

// receive forwards a part of a body, or its trailers.
func (s *relayedStream) receive(e *http2.Event) {
	p, err := e.Part(&s.on.w.receivedTrailers)
	if err != nil {
		s.abort(message.ProtocolError)
		return
	}
	s.received = e.End
	s.unacknowledged += len(p.Data)
	if !s.peer.core.LocalEnded() {
		s.peer.send(p)
	}
	if !s.peer.held.used() {
		s.acknowledge()
	}
}

// drained is called when the stream can take more data.
func (s *relayedStream) drained() {
	s.peer.acknowledge()
	if s.orphaned {
		s.reset(message.NoError)
	}
	s.relay.streamEnded()
}

// lost passes on the end of the stream. A complete response still reaches the client.
func (s *relayedStream) lost(code message.ResetCode) {
	if !s.received || s.on != &s.relay.http2Conn {
		s.abort(code)
		return
	}
	s.reset(code)
	s.peer.orphaned = true
	if !s.peer.held.used() {
		s.peer.reset(message.NoError)
	}
}

// abort resets both halves.
func (s *relayedStream) abort(code message.ResetCode) {
	s.reset(code)
	s.peer.reset(code)
	s.relay.streamEnded()
}

// expire resets the stream if its client has taken no data for limit. The current process has all other timeouts.
func (s *relayedStream) expire(limit time.Duration) {
	if s.held.used() && s.on.w.Now()-max(s.backlog().last, s.on.conn.LastDelivery()) >= limit {
		s.on.w.counts.Refuse(stats.SlowReader)
		s.abort(message.Cancel)
	}
}

// streamEnded is called when a stream may have ended.
func (r *http2Relay) streamEnded() {
	if r.core.Streams() == 0 {
		r.input.forget(r.w.Loop)
		r.writeFrames()
		r.conn.Close()
	}
	r.session.streamEnded()
}

// event implements [http2Side].
func (r *http2Relay) event(e *http2.Event) int {
	switch {
	case e.Kind == http2.Ready:
		r.ready = true
	case e.Kind == http2.GoingAway:
		r.eachRelayed(func(s *relayedStream) {
			if s.core.ID > e.Last {
				s.abort(message.Refused)
			}
		})
	case e.Stream != nil:
		e.Stream.Owner.(*relayedStream).event(e)
	case e.Kind == http2.Writable:
		r.writable(nil)
	}
	return 0
}

// Lost implements [loop.Handler].
func (r *http2Relay) Lost(error) {
	code := message.Refused
	if r.ready {
		code = message.InternalError
	}
	r.eachRelayed(func(s *relayedStream) { s.lost(code) })
	r.streamEnded()
}

func (r *http2Relay) End()               { r.Lost(nil) }
func (r *http2Relay) Expired()           {}
func (r *http2Relay) violated(err error) { r.Lost(err) }
func (r *http2Relay) incomplete([]byte)  {}
func (r *http2Relay) maxPending() int    { return maxPendingToServer }
