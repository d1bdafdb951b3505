package proxy

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
)

// http2Conn is the common part of HTTP/2 connections from clients and to servers. It reads frames, collects those to send, and shares the
// socket between the streams.
type http2Conn struct {
	w     *worker
	conn  *loop.Conn
	core  *http2.Conn
	side  http2Side
	input input

	waiting  []*http2Stream // streams that wait for the socket or for a window, oldest first
	held     int            // bytes in the buffers of the streams
	headroom int            // part of the connection's window that is kept for short messages: see quota
	calls    int            // open streams that yield; each has callWindow for itself
	lastData time.Duration  // when a DATA frame was last sent
	forgiven time.Duration  // when the limits for floods were last renewed

	flushes   bool // Flush will be called
	scheduled bool // Continue will process the input
	congested bool // the input waits until the peer reads
}

// http2Side is what differs between connections from clients and to servers.
type http2Side interface {
	// event handles a frame, and returns its cost for the connection's [share].
	event(*http2.Event) int
	// violated is called after a connection error. The frames end with a GOAWAY.
	violated(error)
	// incomplete is called with the received bytes that cannot be processed until more arrive.
	incomplete([]byte)
	// maxPending returns how much output may wait for the peer before its frames are no longer read. Most frames have no flow control.
	maxPending() int
}

const (
	// maxStreamWindow is the maximum number of bytes of a body that are buffered for a slow receiver.
	maxStreamWindow = 512 << 10
	// flushSize is the size at which collected frames are written before the end of the turn, which shows whether the peer reads.
	flushSize = 128 << 10
	// maxQuantum is how much one stream sends at once. It is flushSize while others wait.
	maxQuantum = 256 << 10
	// maxFrameBuffers is the number of unused buffers for frames that a worker keeps.
	maxFrameBuffers = 64
)

// Data implements [loop.Handler].
func (p *http2Conn) Data(b []byte) {
	p.input.feed(p.w.Loop, b, p)
	switch {
	case p.conn.Closed():
		p.input.forget(p.w.Loop)
	case p.scheduled || p.congested:
		p.conn.Pause()
	default:
		p.conn.Resume()
	}
}

// Continue implements [loop.Task].
func (p *http2Conn) Continue() {
	defer p.conn.Rescue()
	p.scheduled = false
	p.Data(nil)
}

// consume implements [consumer].
func (p *http2Conn) consume(b []byte) []byte {
	p.renewLimits()
	var time share
	for e := &p.w.event; len(b) > 0 && !p.conn.Closed() && !p.scheduled; {
		p.congested = p.conn.Blocked() && p.conn.Pending() > p.side.maxPending()
		if p.congested {
			break
		}
		p.prepare()
		var n int
		var err error
		if n, *e, err = p.core.Next(b); err != nil {
			p.side.violated(err)
			return nil
		}
		if n == 0 {
			p.side.incomplete(b)
			break
		}
		b = b[n:]
		cost := p.side.event(e)
		p.flushIfLarge()
		if len(b) > 0 && time.spend(cost) {
			p.scheduled = true
			p.w.Later(p)
		}
	}
	return b
}

func (p *http2Conn) renewLimits() {
	now := p.w.Now()
	for range min((now-p.forgiven)/time.Second, 10) {
		p.forgiven = now
		p.core.Forgive()
	}
	p.core.Now, p.core.MaxWindow = now, maxStreamWindow
	if p.w.Crowded() {
		p.core.MaxWindow = 0 // the windows no longer grow
	}
}

// prepare must be called before frames are added. They are written at the end of the turn.
func (p *http2Conn) prepare() {
	w := p.w
	if !p.flushes {
		p.flushes = true
		w.FlushLater(p)
	}
	if n := len(w.frames); n > 0 && cap(p.core.Out) == 0 {
		p.core.Out, w.frames = w.frames[n-1], w.frames[:n-1]
	}
}

// Flush implements [loop.Flusher].
func (p *http2Conn) Flush() {
	p.flushes = false
	p.writeFrames()
}

func (p *http2Conn) flushIfLarge() {
	if len(p.core.Out) >= flushSize {
		p.writeFrames()
	}
}

func (p *http2Conn) writeFrames() {
	out, w := p.core.Out, p.w
	p.core.Out = nil
	p.conn.Write(out)
	if cap(out) > 0 && cap(out) <= 2*maxQuantum && len(w.frames) < maxFrameBuffers {
		w.frames = append(w.frames, out[:0])
	}
}

// Drained implements [loop.Handler].
func (p *http2Conn) Drained() {
	if p.congested {
		p.congested = false
		p.Data(nil)
	}
	p.wake()
}

// Passed implements [loop.Handler].
func (p *http2Conn) Passed() {}

// writable handles a larger window of a stream, or of all streams if s is nil.
func (p *http2Conn) writable(s *http2Stream) {
	if s == nil {
		p.wake()
	} else if s.waits {
		s.drain()
	}
}

// wake gives each waiting stream one turn, as long as the connection takes data.
func (p *http2Conn) wake() {
	for n := len(p.waiting); n > 0 && len(p.waiting) > 0 && !p.conn.Blocked() && p.core.Window() > 0; n-- {
		p.waiting[0].drain()
	}
}

// http2Stream sends a body over a stream, and reopens the window for the body that it receives.
type http2Stream struct {
	on    *http2Conn
	core  *http2.Stream // nil until the stream is open
	owner interface{ drained() }

	held           spool         // what the windows or the socket have not taken yet
	yields         bool          // it is a gRPC call with an incomplete body, and leaves keptWindow to other streams
	waits          bool          // it is in on.waiting
	lastSent       time.Duration // when the stream last sent data, or began to wait for its window
	unacknowledged int           // received bytes for which the window has not been reopened yet
}

// send sends a part of the body, or buffers it.
func (s *http2Stream) send(p message.Part) {
	if !s.held.used() {
		s.lastSent = s.on.w.Now()
		n, complete := s.write(p)
		if complete {
			return
		}
		p.Data = p.Data[n:]
	}
	s.on.held -= s.held.size()
	s.held.add(s.on.w, p)
	s.on.held += s.held.size()
	s.wait()
}

// write sends as much of p as possible. It returns the number of bytes, and whether that was all.
func (s *http2Stream) write(p message.Part) (n int, complete bool) {
	c := s.on
	ends := p.End && p.Trailers == nil
	for n < len(p.Data) {
		quota := s.quota()
		if c.conn.Blocked() || quota <= 0 {
			return n, false
		}
		c.prepare()
		piece := p.Data[n:min(n+quota, len(p.Data))]
		sent := c.sendData(s.core, piece, ends && n+len(piece) == len(p.Data))
		if sent == 0 {
			return n, false
		}
		n += sent
		s.lastSent, c.lastData = c.w.Now(), c.w.Now()
		c.flushIfLarge()
	}
	switch {
	case p.Trailers != nil:
		c.prepare()
		c.core.WriteTrailers(s.core, p.Trailers)
	case ends && n == 0:
		c.prepare()
		c.core.Send(s.core, nil, true)
	}
	if p.End {
		s.stopYielding()
	}
	return n, true
}

// callWindow returns the part of the connection's window that is kept for each call. With Go's server, it exceeds the 4 KiB after which
// that reopens the window of a stream.
func (p *http2Conn) callWindow() int { return p.headroom / 24 }

// keptWindow returns the part of the connection's window that long messages must leave.
func (p *http2Conn) keptWindow() int { return p.headroom + p.calls*p.callWindow() }

// stopYielding gives up the part of the window that is kept for an open stream.
func (s *http2Stream) stopYielding() {
	if s.yields {
		s.yields = false
		s.on.calls--
	}
}

// quota returns how many bytes the stream may send at once. Many servers reopen the window of a connection only when the application reads,
// so unread bodies could otherwise stall all others. Long messages leave keptWindow, short ones share the headroom, and the rest is
// divided among the calls.
func (s *http2Stream) quota() int {
	c := s.on
	if !s.yields || c.core.Streams() == 1 {
		return maxQuantum
	}
	free, unread := c.core.Window()-c.keptWindow(), c.core.Unacknowledged(s.core)
	return min(max(free, min(free+c.headroom, c.headroom/4-unread), c.callWindow()-unread), maxQuantum)
}

// room returns how many bytes the stream can take now. After 0, the owner is called when that has changed. A stream without a window takes
// one small read, which may only consist of the end of the body.
func (s *http2Stream) room() int {
	c := s.on
	if s.held.used() || c.conn.Blocked() {
		s.wait()
		return 0
	}
	quantum := maxQuantum
	if len(c.waiting) > 0 {
		quantum = flushSize
	}
	return max(min(s.core.Window(), c.core.Window(), quantum), minRead)
}

// backlog reports whether data waits for the peer. A stream that only waits for its turn makes progress whenever its connection does.
func (s *http2Stream) backlog() progress {
	c := s.on
	p := progress{waiting: s.held.used() || c.conn.Blocked(), last: s.lastSent}
	if p.waiting {
		s.wait()
	}
	if p.waiting && s.core.Window() > 0 && s.quota() > 0 {
		p.last = max(p.last, c.lastData)
		if c.conn.Blocked() {
			p.last = max(p.last, c.conn.LastSent())
		}
	}
	return p
}

func (s *http2Stream) wait() {
	if !s.waits {
		s.waits = true
		s.on.waiting = append(s.on.waiting, s)
	}
}

func (s *http2Stream) stopWaiting() {
	if s.waits {
		s.waits = false
		i := slices.Index(s.on.waiting, s)
		s.on.waiting = slices.Delete(s.on.waiting, i, i+1)
	}
}

// drain sends buffered data. If some remains, the stream goes to the end of the line.
func (s *http2Stream) drain() {
	s.stopWaiting()
	n, complete := s.write(s.held.part(s.on.w))
	if !complete {
		s.held.taken += n
		s.wait()
		return
	}
	s.forget()
	s.owner.drained()
}

// forget discards the buffered data.
func (s *http2Stream) forget() {
	s.stopWaiting()
	s.on.held -= s.held.size()
	s.held.free(s.on.w)
}

// acknowledge lets the peer send as much as it has sent before.
func (s *http2Stream) acknowledge() {
	if s.unacknowledged > 0 {
		s.on.prepare()
		s.on.core.Consumed(s.core, s.unacknowledged)
		s.unacknowledged = 0
	}
}

// reset ends the stream, unless it has ended.
func (s *http2Stream) reset(code message.ResetCode) {
	s.forget()
	s.on.prepare()
	s.on.core.Reset(s.core, http2.ErrCode(code))
}
