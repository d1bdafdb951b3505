package http2

import "encoding/binary"

// Open begins a new stream of a client. The peer must be ready and allow another stream: see [Conn.Room].
func (c *Conn) Open(owner any) *Stream {
	if c.last == 0 {
		c.last = 1
	} else {
		c.last += 2
	}
	return c.open(c.last, owner)
}

func (c *Conn) open(id uint32, owner any) *Stream {
	s := &Stream{ID: id, Owner: owner, opened: c.Now, window: c.initial, receive: initialWindow, size: initialWindow, length: -1}
	c.streams[id] = s
	return s
}

// Room reports whether a client can open another stream now. An exhausted connection never has room again.
func (c *Conn) Room() bool { return len(c.streams) < int(min(c.max, 1<<30)) && !c.Exhausted() }

// Exhausted reports whether a client can no longer open streams: the server has sent GOAWAY, or all stream IDs are used.
func (c *Conn) Exhausted() bool { return c.limit < 1<<31-1 || c.last >= 1<<31-3 }

// Unacknowledged returns how many sent bytes of a stream the peer has not yet returned to its window.
func (c *Conn) Unacknowledged(s *Stream) int { return int(c.initial - s.window) }

// Send sends as much of b as the peer's windows allow, and returns the number of bytes. If end is set, the stream ends after all of b.
func (c *Conn) Send(s *Stream, b []byte, end bool) int {
	if s.localEnded {
		return len(b)
	}
	sent := 0
	for sent < len(b) {
		n := c.appendDataHeader(s, len(b)-sent, end)
		if n == 0 {
			return sent
		}
		c.Out = append(c.Out, b[sent:sent+n]...)
		sent += n
	}
	if end && len(b) == 0 {
		c.Out = appendFrame(c.Out, 0, frameData, flagEndStream, s.ID)
		c.localEnded(s)
	}
	return sent
}

// SendVector is like [Conn.Send], but does not copy b, which must not be empty. If it can send anything, it appends all output so far to
// vector, as parts of b and of Out, and empties Out. The caller must write these parts before it uses c again.
func (c *Conn) SendVector(vector [][]byte, s *Stream, b []byte, end bool) (_ [][]byte, sent int) {
	if s.localEnded {
		return vector, len(b)
	}
	for from := 0; sent < len(b); from = len(c.Out) {
		n := c.appendDataHeader(s, len(b)-sent, end)
		if n == 0 {
			break
		}
		vector = append(vector, c.Out[from:], b[sent:sent+n])
		sent += n
	}
	if sent > 0 {
		c.Out = c.Out[:0]
	}
	return vector, sent
}

// appendDataHeader appends the header of a DATA frame for as many of the remaining bytes as the windows allow, and returns their number.
// If that is 0, it appends nothing.
func (c *Conn) appendDataHeader(s *Stream, remaining int, end bool) int {
	n := int(min(int64(remaining), maxFrame, s.window, c.window))
	if n <= 0 {
		return 0
	}
	s.window -= int64(n)
	c.window -= int64(n)
	c.discountOverhead()
	flags := byte(0)
	if end && n == remaining {
		flags = flagEndStream
		c.localEnded(s)
	}
	c.Out = appendFrame(c.Out, n, frameData, flags, s.ID)
	return n
}

// discountOverhead lowers the count of frames without data after a frame with data: a peer answers data with PING and WINDOW_UPDATE.
func (c *Conn) discountOverhead() { c.overhead = max(c.overhead-4, 0) }

// localEnded records that our side of a stream is complete.
func (c *Conn) localEnded(s *Stream) {
	c.resets = max(c.resets-1, 0)
	if s.localEnded = true; s.remoteEnded {
		c.close(s)
	}
}

// LocalEnded reports whether our side of the stream is complete.
func (s *Stream) LocalEnded() bool { return s.localEnded }

// Consumed allows the peer to send n more bytes of the stream's data.
func (c *Conn) Consumed(s *Stream, n int) {
	if s.remoteEnded {
		return
	}
	if s.credit += int64(n); s.credit < s.size/2 {
		return
	}
	if more := min(s.size, c.MaxWindow-s.size, maxGrowth-c.growth); more > 0 {
		c.growth += more
		s.size += more
		s.credit += more
	}
	c.grant(s.ID, s.credit)
	s.receive += s.credit
	s.credit = 0
}

// grant sends a WINDOW_UPDATE.
func (c *Conn) grant(id uint32, n int64) {
	c.Out = binary.BigEndian.AppendUint32(appendFrame(c.Out, 4, frameWindowUpdate, 0, id), uint32(n))
}

// Reset ends a stream early, unless it has ended.
func (c *Conn) Reset(s *Stream, code ErrCode) {
	if !s.closed {
		if !s.remoteEnded && !c.client {
			c.abandoned.add(s.ID, max(s.receive, 0))
		}
		c.close(s)
		c.reset(s.ID, code)
	}
}

func (c *Conn) reset(id uint32, code ErrCode) {
	c.Out = binary.BigEndian.AppendUint32(appendFrame(c.Out, 4, frameReset, 0, id), uint32(code))
}

// Announce announces that the connection will end. Until GoAway, streams that the peer opens are still served, because it may not have
// received the announcement yet.
func (c *Conn) Announce() { c.goAway(1<<31-1, NoError, "") }

// GoAway announces that no new streams are accepted, and why. Open streams may continue.
func (c *Conn) GoAway(code ErrCode, reason string) {
	if !c.client {
		c.limit = c.last
		c.goAway(c.last, code, reason)
	} else {
		c.goAway(0, code, reason)
	}
}

func (c *Conn) goAway(last uint32, code ErrCode, reason string) {
	c.Out = appendFrame(c.Out, 8+len(reason), frameGoAway, 0, 0)
	c.Out = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(c.Out, last), uint32(code))
	c.Out = append(c.Out, reason...)
}
