package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
)

// http2Link is an HTTP/2 connection to a real server. Requests of different clients share it, so nothing that one of them does may end it.
type http2Link struct {
	http2Conn
	socket  loop.Conn
	server  *server
	opening []*http2Upstream // requests that wait until the server's SETTINGS allow their streams

	ready     bool // the first SETTINGS have arrived
	served    bool // it has served a request
	exclusive bool // it has a request that must not share it: see needsOwnConnection
	retired   bool // it takes no new requests

	reserved int // sum of [http2Upstream.reserved] of its open streams

	resets, resetsBefore int // streams that either side has reset since resetsSince, and in the period before
	resetsSince          time.Duration
	tinyFrames           int // see allowTinyFrame
}

const (
	// assumedStreams is how many requests can wait for the first connection before another one is opened. Few servers allow fewer streams.
	assumedStreams = 100
	// lossTimeout is how long a server may leave data unacknowledged. HTTP/2 pings are no alternative, because gRPC servers close
	// connections that send too many.
	lossTimeout = 15 * time.Second
	// stallTime is how long a connection may be without a window before new requests use another one.
	stallTime = 100 * time.Millisecond
	// The headroom of a link is an eighth of its largest window, up to maxHeadroom. Servers reopen a window well before so little is left.
	minHeadroom, maxHeadroom = 8 << 10, 256 << 10
	// maxCalls is how many gRPC calls of a link may have an incomplete body. Together with the headroom, their parts of the window stay
	// below half of it, which is when many servers reopen it.
	maxCalls = 64
	// codeHTTP11Required is the reset with which IIS rejects NTLM over HTTP/2.
	codeHTTP11Required http2.ErrCode = 0xd
	// maxPendingToServer is how much output may wait for a server before its frames are no longer read.
	maxPendingToServer = 4 << 20

	// Servers close the whole connection if a header exceeds their limits, which many do not announce. These sizes are safe with the
	// defaults of nginx, gRPC and Tomcat.
	maxSharedHeader, maxSharedField, maxSharedFields = 8 << 10, 4 << 10, 96

	// maxSharedBody is the largest request body on a shared connection, except for gRPC calls.
	maxSharedBody = 64 << 10
	// Servers also close connections with many resets; Netty after 200 in 30 s. A link is replaced well before.
	maxLinkResets, linkResetPeriod = 64, 30 * time.Second
	// maxResetsAtRisk limits the sum of recent resets and open streams, because clients can cancel all of those at once.
	maxResetsAtRisk = 190

	// nginx closes a connection after about 4 million DATA frames with a single byte.
	maxLinkTinyFrames, maxStreamTinyFrames = 100_000, 1000
)

// needsOwnConnection reports whether a request would put others on its connection at risk. Besides a large header, that is a body that can
// use up the window of the connection while the server does not read it, or that can have trailers. For gRPC, see [http2Stream.quota].
func (t *roundTrip) needsOwnConnection(r *message.Request) bool {
	trailers := t.body.trailers != nil || r.Body && (r.Has("trailer") || t.client.sendsTrailers || t.mayGetTrailers && !t.ended)
	return t.large || trailers || r.Body && !t.claimsStream && (r.Length < 0 || r.Length > maxSharedBody)
}

// hasLargeHeader reports whether the header of a request may exceed the limits of an HTTP/2 server.
func hasLargeHeader(r *message.Request) bool {
	total, largest := http2.RequestSize(r)
	return total > maxSharedHeader || largest > maxSharedField || len(r.Fields) > maxSharedFields
}

// openStream assigns a stream to t. If it is not ready, the link calls [roundTrip.transmit] later.
func (srv *server) openStream(t *roundTrip, r *message.Request) (_ upstream, ready, opened bool, err error) {
	t.large = hasLargeHeader(r)
	t.exclusive = t.exclusive || t.needsOwnConnection(r)
	s := &http2Upstream{trip: t, left: message.Unknown}
	if r.Body && !t.exclusive && !t.claimsStream {
		s.reserved = int(r.Length)
	}
	s.owner, s.yields = s, r.Body && t.claimsStream
	if opened, err = s.assign(srv); err != nil {
		return nil, false, false, err
	}
	return s, !s.queued, opened, nil
}

// assign selects a link for the stream, and reports whether it has opened one.
func (s *http2Upstream) assign(srv *server) (opened bool, err error) {
	t := s.trip
	var h *http2Link
	for _, other := range srv.links {
		if other.admits(t.exclusive) && other.hasWindow(s) {
			h = other
			break
		}
	}
	if opened = h == nil; opened {
		if h, err = srv.dialLink(&t.attempt); err != nil {
			return false, err
		}
	}
	s.link, s.on = h, &h.http2Conn
	h.exclusive, t.reused = t.exclusive, h.served
	s.queued = !h.ready || !h.core.Room()
	if s.queued {
		h.opening = append(h.opening, s)
	}
	return opened, nil
}

// admits reports whether the link takes another request.
func (h *http2Link) admits(exclusive bool) bool {
	allowed, _ := h.core.Allowed()
	switch {
	case h.exclusive || h.core.Exhausted() || h.congested || h.stalled():
		return false
	case exclusive:
		return h.idle()
	case !h.ready:
		return len(h.opening) < cmp.Or(h.server.streams, assumedStreams)
	}
	return h.hasRoom() || allowed == 0 // an overloaded server would allow no streams on another connection either
}

func (h *http2Link) hasRoom() bool {
	return h.core.Room() && h.core.Streams()+h.resets+h.resetsBefore < maxResetsAtRisk
}

// hasWindow reports whether the body of s, or the beginning of a gRPC call, can be sent even if the server never reads the other bodies.
// The two kinds do not share a link, because each reserves parts of the window in its own way.
func (h *http2Link) hasWindow(s *http2Upstream) bool {
	switch {
	case h.core.Streams() == 0:
		return true
	case s.yields:
		return h.reserved == 0 && h.calls < maxCalls && h.core.Window() > h.keptWindow()+h.callWindow()
	}
	return s.reserved == 0 || h.calls == 0 && h.core.Window()-h.reserved-h.held >= s.reserved
}

// stalled reports whether the server has stopped taking data, for example because one request has used up the connection's window.
func (h *http2Link) stalled() bool { return h.core.Window() <= 0 && h.w.Now()-h.lastData >= stallTime }

func (h *http2Link) idle() bool { return h.core.Streams() == 0 && len(h.opening) == 0 }

// dialLink opens a connection.
func (srv *server) dialLink(a *attempt) (*http2Link, error) {
	w, h := a.client.w, &http2Link{server: srv}
	h.http2Conn = http2Conn{w: w, conn: &h.socket, core: http2.NewClient(), side: h, headroom: minHeadroom}
	if err := a.dial(h.conn, h, nil); err != nil {
		return nil, err
	}
	h.detectLoss(lossTimeout)
	h.conn.Expire(a.config().ConnectTimeout)
	h.prepare()
	srv.links = append(srv.links, h)
	return h, nil
}

// detectLoss makes the kernel close the connection after the server's host has acknowledged nothing for d.
func (h *http2Link) detectLoss(d time.Duration) {
	if h.server.address.Socket != "" { // the kernel closes a Unix socket when the program ends
		return
	}
	if err := h.conn.DetectLoss(d); err != nil {
		h.w.log.Debug("failed to set the timeout that detects an unreachable real server", "server", h.server.address.String(), "error", err)
	}
}

// maxPending implements [http2Side].
func (h *http2Link) maxPending() int { return maxPendingToServer }

// incomplete implements [http2Side].
func (h *http2Link) incomplete([]byte) {}

// violated implements [http2Side].
func (h *http2Link) violated(err error) {
	h.writeFrames()
	h.Lost(fmt.Errorf("the server violated the HTTP/2 protocol: %w", err))
	h.conn.Close()
}

// event implements [http2Side]. A server's frames are not deferred, because its connection could end before they are processed.
func (h *http2Link) event(e *http2.Event) int {
	switch {
	case e.Kind == http2.Ready:
		h.ready = true
		h.conn.Expire(idleTime)
		h.openWaiting()
	case e.Kind == http2.GoingAway:
		h.goAway(e.Last)
	case e.Kind == http2.Writable && e.Stream == nil:
		h.headroom = max(h.headroom, min(h.core.Window()/8, maxHeadroom))
		h.writable(nil)
		h.openWaiting()
	case e.Stream != nil:
		if s, ok := e.Stream.Owner.(*http2Upstream); ok {
			s.event(e)
		}
		h.closeIfIdle()
	}
	return 0
}

// openWaiting starts the requests that wait for the connection. Those that exceed its limit of streams move to another one, unless that
// limit is 0. Each connection thus serves at least one request before another is opened.
func (h *http2Link) openWaiting() {
	allowed, _ := h.core.Allowed()
	if allowed == 0 {
		return
	}
	h.server.streams = min(allowed, assumedStreams)
	if len(h.opening) > 0 {
		h.opening[0].trip.accepted()
	}
	for len(h.opening) > 0 {
		s := h.opening[0]
		s.leaveOpening()
		if !h.hasRoom() || !h.hasWindow(s) {
			opened, err := s.assign(h.server)
			if err != nil {
				s.trip.connectionLost(err, false)
				continue
			}
			if opened {
				h.w.counts.Opened.Add(1)
			}
		}
		if !s.queued {
			s.trip.transmit()
		}
	}
}

// eachStream calls f for each request, including those that wait for a stream.
func (h *http2Link) eachStream(f func(*http2Upstream)) {
	all := slices.Clone(h.opening)
	h.core.Each(func(x *http2.Stream) {
		if s, ok := x.Owner.(*http2Upstream); ok {
			all = append(all, s)
		}
	})
	for _, s := range all {
		if s.trip != nil { // it can have ended together with an earlier one
			f(s)
		}
	}
}

// goAway handles GOAWAY: the server accepts no more requests, and has not processed the streams above last.
func (h *http2Link) goAway(last uint32) {
	h.stopAdmitting()
	excused := false
	h.eachStream(func(s *http2Upstream) {
		if s.core == nil || s.core.ID > last {
			s.trip.upstreamFailed(failure{cause: causeUnprocessed, err: errUnprocessed, excused: excused})
			excused = true
		}
	})
	h.closeIfIdle()
}

func (h *http2Link) stopAdmitting() {
	h.retired = true
	if i := slices.Index(h.server.links, h); i >= 0 {
		h.server.links = slices.Delete(h.server.links, i, i+1)
	}
}

// retire closes the link after its current requests.
func (h *http2Link) retire() {
	h.stopAdmitting()
	h.closeIfIdle()
}

func (h *http2Link) countReset() {
	if now := h.w.Now(); now-h.resetsSince >= linkResetPeriod {
		h.resets, h.resetsBefore, h.resetsSince = 0, h.resets, now
	}
	h.resets++
	if h.resets >= maxLinkResets {
		h.stopAdmitting()
	}
}

// closeIfIdle is called when a stream may have ended.
func (h *http2Link) closeIfIdle() {
	switch {
	case h.core.Streams() == 1 && len(h.waiting) > 0 && h.core.Window() <= h.keptWindow(): // the last stream may use all of it
		h.w.Do(h.wake)
	case !h.idle() || h.conn.Closed():
	case h.retired || h.core.Exhausted() || !h.server.keepsConnections(h.w):
		h.close()
	case h.ready:
		h.exclusive = false
		h.conn.Expire(h.server.idleTimeout(h.w))
	}
}

func (h *http2Link) close() {
	h.stopAdmitting()
	h.input.forget(h.w.Loop)
	if !h.ready {
		h.conn.Abort()
		return
	}
	h.core.GoAway(http2.NoError, "")
	h.writeFrames()
	h.conn.Close()
}

// End implements [loop.Handler].
func (h *http2Link) End() {
	h.Lost(errEnded)
	h.conn.Close()
}

// Lost implements [loop.Handler]. The loss counts once against the server, not once for each request.
func (h *http2Link) Lost(err error) {
	h.stopAdmitting()
	h.input.forget(h.w.Loop)
	var violation *http2.Error
	excused := false
	h.eachStream(func(s *http2Upstream) {
		if s.core != nil && errors.As(err, &violation) {
			s.trip.upstreamFailed(failure{cause: causeInvalid, err: err, excused: excused})
		} else {
			s.trip.connectionLost(err, excused)
		}
		excused = true
	})
}

// Expired implements [loop.Handler].
func (h *http2Link) Expired() {
	switch {
	case !h.ready:
		h.Lost(errUnreachable)
		h.conn.Abort()
	case h.idle():
		h.close()
	default:
		h.prepare()
		h.core.Each(func(x *http2.Stream) {
			if x.Owner == nil { // the response was complete, but the server has not ended the stream
				h.core.Reset(x, http2.Cancel)
			}
		})
		h.conn.Expire(idleTime)
	}
}

// closeIfDown implements [serverUser].
func (h *http2Link) closeIfDown() {
	h.eachStream(func(s *http2Upstream) {
		if s.trip.mustClose() {
			h.stopAdmitting()
			s.trip.connectionLost(errDown, true)
		}
	})
}

// http2Upstream is the stream of one round trip.
type http2Upstream struct {
	http2Stream
	link       *http2Link
	trip       *roundTrip    // nil after release
	queued     bool          // it is in link.opening
	answered   bool          // the final header has arrived
	bodiless   bool          // the response has no content, even if the server sends some
	left       int64         // bytes of the response body that are still expected, or message.Unknown
	reserved   int           // bytes of the request body that are still to come, and have a claim to the window of the connection
	trailers   *heldTrailers // non-nil once trailers have had to wait
	tinyFrames int32         // see allowTinyFrame
}

func (s *http2Upstream) leaveOpening() {
	if s.queued {
		s.queued = false
		i := slices.Index(s.link.opening, s)
		s.link.opening = slices.Delete(s.link.opening, i, i+1)
	}
}

// sendHeader implements [upstream].
func (s *http2Upstream) sendHeader(r *message.Request) {
	h := s.link
	size, _ := http2.RequestSize(r)
	if _, allowed := h.core.Allowed(); size > allowed {
		s.trip.upstreamFailed(failure{cause: causeLargeHeader})
		return
	}
	scheme := "http"
	if h.server.secure {
		scheme = "https"
	}
	h.prepare()
	s.core = h.core.Open(s)
	h.reserved += s.reserved
	if s.yields {
		h.calls++
	}
	s.trip.sent += int64(size)
	h.core.WriteRequest(s.core, r, scheme)
	h.flushIfLarge()
}

// sendBody implements [upstream].
func (s *http2Upstream) sendBody(p message.Part) {
	if p.Trailers != nil && len(p.Trailers.Fields) == 0 { // all were removed
		p.Trailers = nil
	}
	if p.Trailers != nil && !s.prepareTrailers(&p) {
		return
	}
	if len(p.Data) == 1 && !s.allowTinyFrame() {
		s.trip.upstreamFailed(failure{cause: causeTinyFrames})
		return
	}
	s.trip.sent += int64(len(p.Data))
	s.unreserve(len(p.Data))
	s.send(p)
}

// unreserve gives up the claim of an open stream to n bytes of the window.
func (s *http2Upstream) unreserve(n int) {
	n = min(n, s.reserved)
	s.reserved -= n
	s.link.reserved -= n
}

// allowTinyFrame counts a frame with a single byte, and reports whether it can be sent without risking the requests of others.
func (s *http2Upstream) allowTinyFrame() bool {
	h := s.link
	h.tinyFrames++
	s.tinyFrames = min(s.tinyFrames+1, maxStreamTinyFrames)
	if h.tinyFrames < maxLinkTinyFrames {
		return true
	}
	if !h.retired {
		h.stopAdmitting()
	}
	return s.tinyFrames < maxStreamTinyFrames || h.core.Streams() == 1
}

func (s *http2Upstream) event(e *http2.Event) {
	t := s.trip
	defer t.client.Rescue() // not the shared connection
	switch {
	case e.Kind == http2.Writable:
		s.link.writable(&s.http2Stream)
	case e.Kind == http2.Headers:
		s.receiveHeader(e)
	case e.Kind != http2.Reset:
		s.receiveBody(e)
	default:
		s.receiveReset(e)
	}
}

func (s *http2Upstream) receiveReset(e *http2.Event) {
	t := s.trip
	if e.Code != http2.NoError { // servers also limit the resets that a client provokes
		s.link.countReset()
	}
	if e.Code == codeHTTP11Required { // the server has not failed, but the operator must change the pool
		s.link.server.logFailure(s.on.w, failure{cause: causeReset, err: errHTTP11Required}, t.config().Name)
	}
	switch {
	case e.Violation:
		t.upstreamFailed(failure{cause: causeInvalid, err: fmt.Errorf("invalid frames on the stream: %s", e.Code)})
	case e.Code == http2.RefusedStream && !s.answered:
		t.upstreamFailed(failure{cause: causeUnprocessed, err: errUnprocessed})
	case e.Code == http2.NoError && s.left == 0 && !t.responded:
		t.receiveBody(message.Part{End: true})
	default:
		err := fmt.Errorf("the server reset the stream: %s", e.Code)
		t.upstreamFailed(failure{cause: causeReset, err: err, code: message.ResetCode(e.Code)})
	}
}

func (s *http2Upstream) receiveHeader(e *http2.Event) {
	t, r := s.trip, &s.on.w.response
	if err := e.Response(r, t.config().LenientResponses); err != nil {
		t.upstreamFailed(failure{cause: causeInvalid, err: err})
		return
	}
	s.link.served = true
	if r.Status >= 200 {
		s.answered, s.left = true, r.Length
		s.bodiless = t.toHead || r.Status == http.StatusNoContent || r.Status == http.StatusNotModified
		if s.bodiless {
			s.left = 0
		}
		if t.endsAtLength && r.Body && !s.bodiless && (r.Has("trailer") || isGRPC(r.Get("content-type"))) {
			r.Remove("content-length") // the trailers matter more, and HTTP/1.1 can only send them after chunks
			r.Length, t.endsAtLength = message.Unknown, false
		}
		r.Body = r.Body && (s.left != 0 || !t.endsAtLength)
	}
	t.receiveHeader(r)
}

func (s *http2Upstream) receiveBody(e *http2.Event) {
	t := s.trip
	p, err := e.Part(&s.on.w.receivedTrailers)
	if err != nil {
		t.upstreamFailed(failure{cause: causeInvalid, err: err})
		return
	}
	s.unacknowledged += len(p.Data)
	if s.bodiless {
		p.Data = nil
	}
	if s.left > 0 {
		s.left -= int64(len(p.Data))
		p.End = p.End || s.left == 0 && t.endsAtLength
	}
	t.receiveBody(p)
	s.resume()
}

// resume implements [upstream].
func (s *http2Upstream) resume() {
	if s.trip != nil && s.unacknowledged > 0 && s.trip.responseRoom() > 0 {
		s.acknowledge()
	}
}

// starved reports whether the request waits because others have used up the window of the connection.
func (s *http2Upstream) starved() bool {
	return s.core != nil && s.held.used() && s.core.Window() > 0 && s.on.core.Window() <= s.on.keptWindow() && s.on.core.Streams() > 1
}

// drained is called when the stream can take more data.
func (s *http2Upstream) drained() { s.trip.upstreamDrained() }

func (s *http2Upstream) awaitsBody() bool { return !s.core.LocalEnded() }

// lastDelivery implements [upstream]. Progress of the connection may belong to other streams.
func (s *http2Upstream) lastDelivery() time.Duration {
	if s.on.core.Streams() > 1 {
		return 0
	}
	return s.on.conn.LastDelivery()
}

func (s *http2Upstream) socket() *loop.Conn { return s.on.conn }
func (s *http2Upstream) connected() bool    { return s.core != nil }
func (s *http2Upstream) buffered() int      { return s.held.size() }

// release implements [upstream]. After the whole response, the stream stays open for the frame that ends it.
func (s *http2Upstream) release() {
	if s.left != 0 || !s.core.LocalEnded() {
		s.abort(message.Cancel)
		return
	}
	s.trip, s.core.Owner = nil, nil
	s.unreserve(s.reserved)
	s.stopYielding()
	s.forget()
	s.link.closeIfIdle()
}

// abort implements [upstream].
func (s *http2Upstream) abort(code message.ResetCode) {
	h := s.link
	s.trip = nil
	s.leaveOpening()
	if s.core != nil {
		open := h.core.Streams()
		s.core.Owner = nil
		s.unreserve(s.reserved)
		s.stopYielding()
		s.reset(code)
		if h.core.Streams() < open {
			h.countReset()
		}
		if h.exclusive && !s.answered { // the server may still close the connection
			h.stopAdmitting()
		}
	}
	h.closeIfIdle()
}
