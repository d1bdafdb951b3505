package proxy

import (
	"time"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
)

// nginx and grpc-go close the whole HTTP/2 connection if a request has trailers. Only gRPC calls, whose protocol has none, and mirrored
// requests can get them on a shared connection. They then wait until the other requests on it have ended. After maxTrailerWait, or half
// of its shortest timeout, their request fails.
const maxTrailerWait, trailerPoll = 5 * time.Second, 50 * time.Millisecond

// heldTrailers are the trailers of a request that shares its connection.
type heldTrailers struct {
	stream *http2Upstream
	packed []byte
	until  time.Duration
	timer  loop.Timer
}

// prepareTrailers closes the link to new requests, and removes the trailers from p if they must wait. It returns false if the request has
// failed.
func (s *http2Upstream) prepareTrailers(p *message.Part) bool {
	size, _ := p.Trailers.Size()
	if _, allowed := s.on.core.Allowed(); size > allowed {
		s.trip.upstreamFailed(failure{cause: causeLargeHeader})
		return false
	}
	s.trip.large, s.trip.client.sendsTrailers = true, true
	s.link.stopAdmitting()
	if w := s.on.w; s.endangersOthers() {
		until := w.Now() + min(maxTrailerWait, s.trip.shortestTimeout()/2)
		s.trailers = &heldTrailers{stream: s, packed: w.Hold(nil, p.Trailers.Pack(nil)), until: until}
		w.StartTimer(&s.trailers.timer, trailerPoll, s.trailers)
		p.Trailers, p.End = nil, false
	}
	return true
}

// endangersOthers reports whether the connection has other requests that have no trailers themselves.
func (s *http2Upstream) endangersOthers() (found bool) {
	s.link.eachStream(func(other *http2Upstream) { found = found || other != s && other.trailers == nil })
	return found
}

// Expired implements [loop.Expirer]. If the wait is over, it sends the trailers or fails the request.
func (h *heldTrailers) Expired() {
	s, w := h.stream, h.stream.on.w
	shared := s.trip != nil && s.endangersOthers()
	if shared && w.Now() < h.until {
		w.StartTimer(&h.timer, trailerPoll, h)
		return
	}
	defer w.Free(h.packed)
	if s.trip == nil {
		return
	}
	defer s.trip.client.Rescue()
	if shared {
		s.trip.upstreamFailed(failure{cause: causeTrailers})
		return
	}
	w.spooledTrailers.Unpack(h.packed)
	s.send(message.Part{Trailers: &w.spooledTrailers, End: true})
	if !s.held.used() {
		s.drained()
	}
}
