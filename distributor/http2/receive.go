package http2

import "encoding/binary"

// Next parses one frame, or a part of a DATA frame, at the beginning of b, and returns its length and the event. It returns 0 if more bytes
// are needed, which includes the remaining frames of a header block; the next call must then begin with the same bytes. After an error,
// which is always an [*Error], Out contains a GOAWAY frame with the reason.
func (c *Conn) Next(b []byte) (n int, e Event, err error) {
	n, e, err = c.next(b)
	if err == nil && c.resets > maxResets {
		err = c.limitResets()
	}
	if err != nil {
		x := err.(*Error)
		c.GoAway(x.Code, x.Reason)
	}
	return n, e, err
}

func (c *Conn) next(b []byte) (n int, e Event, err error) {
	if !c.prefaceReceived {
		return c.readPreface(b)
	}
	if c.data > 0 || c.padding > 0 {
		n, e := c.payload(b)
		return n, e, nil
	}
	if len(b) < 9 {
		return 0, e, nil
	}
	size, kind, flags := int(b[0])<<16|int(b[1])<<8|int(b[2]), b[3], b[4]
	id := binary.BigEndian.Uint32(b[5:]) & (1<<31 - 1)
	switch {
	case size > maxFrame:
		return 0, e, &Error{FrameSizeError, "a frame is larger than 16 KiB"}
	case c.block.id != 0 && (kind != frameContinuation || id != c.block.id):
		return 0, e, &Error{ProtocolError, "a header block is interrupted"}
	case !c.ready && kind != frameSettings:
		return 0, e, &Error{ProtocolError, "the first frame is not SETTINGS"}
	case kind == frameData:
		return c.beginData(b, size, flags, id)
	case len(b) < 9+size, kind == frameHeaders && flags&flagEndHeaders == 0 && !blockEnds(b[9+size:], id):
		return 0, e, nil
	}
	e, err = c.frame(kind, flags, id, b[9:9+size])
	return 9 + size, e, err
}

func (c *Conn) readPreface(b []byte) (int, Event, error) {
	n := min(len(b), len(Preface))
	if string(b[:n]) != Preface[:n] {
		return 0, Event{}, &Error{ProtocolError, "the connection does not begin with the preface of HTTP/2"}
	}
	if n < len(Preface) {
		return 0, Event{}, nil
	}
	c.prefaceReceived = true
	return n, Event{}, nil
}

func (c *Conn) frame(kind, flags byte, id uint32, b []byte) (Event, error) {
	switch kind {
	case frameHeaders:
		return c.headers(flags, id, b)
	case frameContinuation:
		if c.block.id == 0 {
			return Event{}, &Error{ProtocolError, "CONTINUATION without HEADERS"}
		}
		return c.fragment(flags, b)
	case framePriority:
		return c.priority(id, b)
	case frameReset:
		return c.peerReset(id, b)
	case frameSettings:
		return c.settings(flags, id, b)
	case framePing:
		return Event{}, c.ping(flags, id, b)
	case frameGoAway:
		return c.peerGoAway(id, b)
	case frameWindowUpdate:
		return c.windowUpdate(id, b)
	case framePushPromise:
		return Event{}, &Error{ProtocolError, "PUSH_PROMISE is not allowed"}
	}
	return Event{}, c.countOverhead() // unknown types are ignored (RFC 9113, 5.5)
}

// beginData reads the header of a DATA frame.
func (c *Conn) beginData(b []byte, size int, flags byte, id uint32) (n int, e Event, err error) {
	n, c.data, c.padding, c.dataStream = 9, size, 0, nil
	if flags&flagPadded != 0 {
		switch {
		case size == 0:
			return 0, e, &Error{FrameSizeError, "a padded frame is empty"}
		case len(b) < 10:
			c.data = 0
			return 0, e, nil
		}
		n, c.padding = 10, int(b[9])
		if c.data = size - 1 - c.padding; c.data < 0 {
			return 0, e, &Error{ProtocolError, "the padding is longer than its frame"}
		}
	}
	// The window of the connection only limits the data in transit; the windows of the streams limit the data in memory.
	if c.receive -= int64(size); c.receive < 0 {
		return 0, e, &Error{FlowControlError, "more data than the window of the connection allows"}
	}
	if c.credit += int64(size); c.credit >= connWindow/2 {
		c.grant(0, c.credit)
		c.receive += c.credit
		c.credit = 0
	}
	s := c.streams[id]
	switch {
	case s == nil && c.idle(id):
		return 0, e, &Error{ProtocolError, "DATA for a stream that is not open"}
	case s == nil || s.remoteEnded:
		err = c.rejectData(id, size)
	case !s.headerReceived:
		return n, c.streamError(s, ProtocolError), nil
	default:
		return c.accept(s, n, size, flags&flagEndStream != 0)
	}
	return n, e, err
}

// rejectData handles DATA for a stream that has ended.
func (c *Conn) rejectData(id uint32, size int) error {
	if c.client { // the client itself has reset the stream, and the server may not know yet
		return nil
	}
	if c.abandoned.absorb(id, size) {
		if size == 0 {
			return c.countOverhead()
		}
		return nil
	}
	c.reset(id, StreamClosed)
	return c.countOverhead()
}

// accept handles the header of a DATA frame of an open stream.
func (c *Conn) accept(s *Stream, n, size int, end bool) (int, Event, error) {
	if s.receive -= int64(size); s.receive < 0 {
		return n, c.streamError(s, FlowControlError), nil
	}
	if s.length >= 0 {
		if s.length -= int64(c.data); s.length < 0 || end && s.length > 0 {
			return n, c.streamError(s, ProtocolError), nil
		}
	}
	if rest := size - c.data; rest > 0 {
		c.Consumed(s, rest) // padding
	}
	c.dataStream, c.dataEnds = s, end
	if c.data > 0 {
		c.discountOverhead()
		return n, Event{}, nil
	}
	if !end {
		return n, Event{}, c.countOverhead()
	}
	c.peerEnded(s)
	return n, Event{Kind: Data, Stream: s, End: true}, nil
}

// payload handles a part of the payload of a DATA frame.
func (c *Conn) payload(b []byte) (int, Event) {
	if c.data == 0 {
		n := min(c.padding, len(b))
		c.padding -= n
		return n, Event{}
	}
	n := min(c.data, len(b))
	c.data -= n
	s := c.dataStream
	if s == nil || n == 0 {
		return n, Event{}
	}
	e := Event{Kind: Data, Stream: s, Data: b[:n], End: c.dataEnds && c.data == 0}
	if e.End {
		c.peerEnded(s)
	}
	return n, e
}

// peerEnded records that the peer's side of a stream is complete.
func (c *Conn) peerEnded(s *Stream) {
	if s.remoteEnded = true; s.localEnded {
		c.close(s)
	}
}

// streamError resets a stream on which the peer has violated the protocol (RFC 9113, 5.4.2).
func (c *Conn) streamError(s *Stream, code ErrCode) Event {
	c.Reset(s, code)
	c.countReset(s)
	return Event{Kind: Reset, Stream: s, Code: code, Violation: true}
}

func (c *Conn) priority(id uint32, b []byte) (Event, error) {
	switch {
	case id == 0:
		return Event{}, &Error{ProtocolError, "PRIORITY without a stream"}
	case len(b) != 5:
		return c.resetByID(id, FrameSizeError)
	case binary.BigEndian.Uint32(b)&(1<<31-1) == id:
		return c.resetByID(id, ProtocolError)
	}
	return Event{}, c.countOverhead() // priorities are ignored (RFC 9113, 5.3.2)
}

// resetByID does the same for a stream that may not be open.
func (c *Conn) resetByID(id uint32, code ErrCode) (Event, error) {
	if s := c.streams[id]; s != nil {
		return c.streamError(s, code), nil
	}
	c.reset(id, code)
	return Event{}, c.countOverhead()
}

func (c *Conn) peerReset(id uint32, b []byte) (Event, error) {
	switch {
	case len(b) != 4:
		return Event{}, &Error{FrameSizeError, "RST_STREAM does not have 4 bytes"}
	case c.idle(id):
		return Event{}, &Error{ProtocolError, "RST_STREAM for a stream that was never open"}
	}
	s := c.streams[id]
	if s == nil {
		return Event{}, c.countOverhead()
	}
	c.close(s)
	c.countReset(s)
	return Event{Kind: Reset, Stream: s, Code: ErrCode(binary.BigEndian.Uint32(b))}, nil
}

func (c *Conn) settings(flags byte, id uint32, b []byte) (Event, error) {
	switch {
	case id != 0:
		return Event{}, &Error{ProtocolError, "SETTINGS for a stream"}
	case flags&flagAck != 0 && len(b) > 0, len(b)%6 != 0:
		return Event{}, &Error{FrameSizeError, "SETTINGS of a wrong length"}
	case flags&flagAck != 0:
		return Event{}, c.countOverhead()
	}
	e, before := Event{}, c.initial
	for ; len(b) > 0; b = b[6:] {
		widened, err := c.applySetting(binary.BigEndian.Uint16(b), binary.BigEndian.Uint32(b[2:]))
		if err != nil {
			return e, err
		} else if widened {
			e.Kind = Writable
		}
	}
	if more := c.initial - before; more != 0 { // once per frame, which can repeat the setting thousands of times
		for _, s := range c.streams {
			if s.window += more; s.window > 1<<31-1 {
				return e, &Error{FlowControlError, "the window of a stream is larger than 2^31-1"}
			}
		}
	}
	c.Out = appendFrame(c.Out, 0, frameSettings, flagAck, 0)
	if !c.ready {
		c.ready = true
		return Event{Kind: Ready}, nil
	}
	return e, c.countControl()
}

// applySetting applies one of the peer's settings, and reports whether streams may send more than before.
func (c *Conn) applySetting(name uint16, v uint32) (widened bool, err error) {
	switch name {
	case 1: // SETTINGS_HEADER_TABLE_SIZE
		c.enc.setMax(int(min(v, maxTable)))
	case 2: // SETTINGS_ENABLE_PUSH
		if v > 1 || c.client && v == 1 {
			return false, &Error{ProtocolError, "SETTINGS_ENABLE_PUSH has an invalid value"}
		}
	case 3: // SETTINGS_MAX_CONCURRENT_STREAMS
		c.max = v
		return true, nil
	case 4: // SETTINGS_INITIAL_WINDOW_SIZE
		if v > 1<<31-1 {
			return false, &Error{FlowControlError, "SETTINGS_INITIAL_WINDOW_SIZE is larger than 2^31-1"}
		}
		more := int64(v) - c.initial
		c.initial = int64(v)
		return more > 0, nil
	case 5: // ignored: sent frames are never larger than the smallest allowed maximum
		if v < 16<<10 || v > 1<<24-1 {
			return false, &Error{ProtocolError, "SETTINGS_MAX_FRAME_SIZE has an invalid value"}
		}
	case 6: // SETTINGS_MAX_HEADER_LIST_SIZE
		c.maxHeaderList = v
	}
	return false, nil
}

func (c *Conn) ping(flags byte, id uint32, b []byte) error {
	switch {
	case id != 0:
		return &Error{ProtocolError, "PING for a stream"}
	case len(b) != 8:
		return &Error{FrameSizeError, "PING does not have 8 bytes"}
	case flags&flagAck == 0:
		c.Out = append(appendFrame(c.Out, 8, framePing, flagAck, 0), b...)
	}
	return c.countControl()
}

func (c *Conn) peerGoAway(id uint32, b []byte) (Event, error) {
	switch {
	case id != 0:
		return Event{}, &Error{ProtocolError, "GOAWAY for a stream"}
	case len(b) < 8:
		return Event{}, &Error{FrameSizeError, "GOAWAY is shorter than 8 bytes"}
	}
	e := Event{Kind: GoingAway, Last: binary.BigEndian.Uint32(b) & (1<<31 - 1), Code: ErrCode(binary.BigEndian.Uint32(b[4:]))}
	if c.client {
		c.limit = min(e.Last, 1<<31-2)
	}
	return e, c.countOverhead()
}

func (c *Conn) windowUpdate(id uint32, b []byte) (Event, error) {
	if len(b) != 4 {
		return Event{}, &Error{FrameSizeError, "WINDOW_UPDATE does not have 4 bytes"}
	}
	n := int64(binary.BigEndian.Uint32(b) & (1<<31 - 1))
	if id == 0 {
		if n == 0 {
			return Event{}, &Error{ProtocolError, "WINDOW_UPDATE by 0"}
		}
		if c.window += n; c.window > 1<<31-1 {
			return Event{}, &Error{FlowControlError, "the window of the connection is larger than 2^31-1"}
		}
		return Event{Kind: Writable}, c.smallUpdate(n)
	}
	s := c.streams[id]
	switch {
	case s == nil && c.idle(id):
		return Event{}, &Error{ProtocolError, "WINDOW_UPDATE for a stream that is not open"}
	case n == 0: // also for a closed stream: it may have ended while the frame was in transit
		return c.resetByID(id, ProtocolError)
	case s == nil:
		return Event{}, c.countOverhead()
	}
	if s.window += n; s.window > 1<<31-1 {
		return c.streamError(s, FlowControlError), nil
	}
	return Event{Kind: Writable, Stream: s}, c.smallUpdate(n)
}

// smallUpdate counts a WINDOW_UPDATE with a tiny increment. Larger ones are part of every transfer, some peers send one for every 4 KiB,
// and the largest possible window limits how many can arrive without data.
func (c *Conn) smallUpdate(n int64) error {
	if n >= 1<<10 {
		return nil
	}
	return c.countOverhead()
}
