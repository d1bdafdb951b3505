package loop

// Transport carries the data of connections without their own socket, such as HTTP/2 streams.
type Transport interface {
	// Send sends b, or buffers it and marks the connection as blocked: see [Conn.SetBlocked].
	Send(b []byte)
	// Resumed is called when the handler accepts data again after a pause.
	Resumed()
	// Finish is called once when the handler has closed the connection. If reset is false, the sent data is complete.
	Finish(reset bool)
}

// Stream initializes c as a connection whose data is carried by t over the connection below. Its handler sees no difference, but
// [Conn.Pass] is not supported.
//
// Deprecated: a stream needs no Conn; use a [Timer] for its timeout.
func (l *Loop) Stream(c, below *Conn, h Handler, t Transport) {
	n := len(l.streams.free)
	if n == 0 {
		l.streams.conns = append(l.streams.conns, nil)
		l.streams.expire = append(l.streams.expire, 0)
		l.streams.free = append(l.streams.free, int32(len(l.streams.conns)-1))
		n = 1
	}
	slot := l.streams.free[n-1]
	l.streams.free = l.streams.free[:n-1]
	*c = Conn{loop: l, handler: h, fd: slot, below: below, transport: t}
	l.streams.conns[slot] = c
}

// streams are the connections without their own socket, by slot.
type streams struct {
	conns  []*Conn
	expire []int64
	free   []int32
}

// IsStream reports whether the connection was created with [Loop.Stream].
func (c *Conn) IsStream() bool { return c.transport != nil }

// Receive passes data from the peer to the handler.
func (c *Conn) Receive(b []byte) {
	if c.flags&closed == 0 {
		c.handler.Data(b)
	}
}

// Paused reports whether the handler currently accepts no data.
func (c *Conn) Paused() bool { return c.flags&paused != 0 }

// SetBlocked sets whether the transport buffers data. The handler is notified when this ends.
func (c *Conn) SetBlocked(yes bool) {
	switch {
	case yes:
		c.flags |= blocked
	case c.flags&blocked != 0:
		if c.flags &^= blocked; c.flags&closed == 0 {
			c.handler.Drained()
		}
	}
}

// SetConnecting sets whether the connection is still being established.
func (c *Conn) SetConnecting(yes bool) {
	if c.flags &^= connecting; yes {
		c.flags |= connecting
	}
}

// Took counts n bytes that the transport has sent.
func (c *Conn) Took(n int) { c.taken += uint32(n) }

// Lose closes the connection because of an error of its peer, or of the connection below.
func (c *Conn) Lose(err error) {
	if c.flags&closed == 0 {
		c.lose(err)
	}
}

// finish closes a stream on behalf of its handler.
func (c *Conn) finish(reset bool) {
	if c.flags&closed == 0 {
		c.close()
		c.transport.Finish(reset)
	}
}

// Flusher has collected data to write: see [Loop.FlushLater].
type Flusher interface{ Flush() }

// FlushLater calls f.Flush once, before the loop sends the pending data of this iteration.
func (l *Loop) FlushLater(f Flusher) { l.flushers = append(l.flushers, f) }
