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

// streams are the connections without their own socket, by slot.
type streams struct {
	conns  []*Conn
	expire []int64
	free   []int32
}

// Paused reports whether the handler currently accepts no data.
func (c *Conn) Paused() bool { return c.flags&paused != 0 }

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
