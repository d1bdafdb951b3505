package proxy

import (
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/host/memlimit"
)

// socketUsage returns the function that measures the kernel's socket buffers, or nil if they do not count against the available memory.
var socketUsage = sync.OnceValue(func() func() int { return memlimit.Sockets(os.DirFS("/")) })

// socketCheck is when a loop measures the socket buffers next: after a time or an amount of sent data, whichever comes first.
type socketCheck struct {
	at       time.Duration
	sent     uint64
	shrinkAt time.Duration // earliest time to search for large sockets again
}

// checkSockets enforces the budget for socket buffers. From a quarter of it on, each further eighth halves the buffers of sockets.
func (w *worker) checkSockets() {
	m, next, sent := w.memory, &w.socketCheck, w.counts.Copied.Load()+w.counts.Spliced.Load()
	if w.Now() < next.at && sent < next.sent {
		return
	}
	next.at, next.sent = w.Now()+shedInterval, sent+uint64(m.maxSockets/8/len(m.workers))
	used := m.sockets()
	m.buffers.ShortOfSockets(used/(m.maxSockets/8) - 1)
	m.yieldToSockets(used)
	if w.Now() >= next.shrinkAt {
		began := clock()
		w.ShrinkSockets()
		next.shrinkAt = w.Now() + min(20*(clock()-began), time.Second)
	}
	if used > m.maxSockets {
		m.relieve(shortage{of: ofSockets, size: memoryHolder.socketBytes, fair: fairBuffer, usage: (*worker).socketUsage})
	}
}

// yieldToSockets lowers Go's limit by a sixteenth of the available memory while the sockets use most of their budget, and by what they
// use above five quarters of it. Garbage would otherwise leave them no room to exceed it.
func (m *memory) yieldToSockets(used int) {
	before := m.yielded.Load()
	var sixteenths int64
	if quarters := int64(used / (m.maxSockets / 4)); quarters >= 3 || quarters == 2 && before > 0 {
		sixteenths = min(max(quarters-4, 1), 8)
	}
	if sixteenths != before && m.yielded.CompareAndSwap(before, sixteenths) {
		debug.SetMemoryLimit(int64(availableMemory()/16) * (10 - sixteenths))
	}
}

func (w *worker) socketUsage() (used, limit int) { return w.memory.sockets(), w.memory.maxSockets }

// socketBytes implements [memoryHolder] for the handlers that have no connection to a server.
func (c *client) socketBytes() int { return c.SocketBytes() }

// socketBytes implements [memoryHolder].
func (d *http1Downstream) socketBytes() int {
	if d.current == nil {
		return d.SocketBytes()
	}
	return d.SocketBytes() + d.current.socketBytes()
}

// socketBytes implements [memoryHolder].
func (h *http2Session) socketBytes() int {
	n := h.conn.SocketBytes()
	h.eachStream(func(s *http2Downstream) { n += s.socketBytes() })
	return n
}

// socketBytes implements [memoryHolder].
func (s *http2Downstream) socketBytes() int { return s.exchange.socketBytes() }

// socketBytes implements [memoryHolder].
func (s *side) socketBytes() int { return s.conn.SocketBytes() }

// socketBytes returns the buffers of the socket to the server. A shared connection does not count: its data never waits for one client.
func (x *exchange) socketBytes() int {
	switch u := x.trip.up.(type) {
	case *http1Upstream:
		return u.SocketBytes()
	case *http2Upstream:
		if u.link.exclusive {
			return u.link.conn.SocketBytes()
		}
	}
	return 0
}
