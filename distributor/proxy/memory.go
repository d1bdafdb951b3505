package proxy

import (
	"math"
	"net/netip"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/requestwatch"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/host/memlimit"
)

const (
	// maxBufferedPerLoop limits the budget for buffers on hosts with much memory.
	maxBufferedPerLoop = 256 << 20
	// fairBuffer is how much a client may hold in any case.
	fairBuffer = 32 << 10
	// While the heap is too large, each connection counts as connectionCost in addition to its buffers, and clients may hold fairHeap.
	connectionCost, fairHeap = 16 << 10, 1 << 20
	encoderSize              = 1536 << 10
	// readerPatience is long, because a slow reader reopens its window only after 100 KiB or more.
	readerPatience = time.Minute
	// shedInterval is the pause after a search that has found too little to close, and the interval at which the heap is measured.
	shedInterval = 100 * time.Millisecond
)

// availableMemory returns how many bytes the process may use. It sets Go's limit to five eighths of that, unless GOMEMLIMIT is set; then
// the result is derived from that limit.
var availableMemory = sync.OnceValue(func() int {
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		return int(min(limit, math.MaxInt/2) / 5 * 8)
	}
	total := int(min(memlimit.Of(os.DirFS("/")), math.MaxInt/2))
	if total == 0 {
		return math.MaxInt / 2
	}
	debug.SetMemoryLimit(int64(total / 8 * 5))
	return total
})

// memory is the budget that all loops share.
type memory struct {
	buffers    *loop.Memory
	maxHeap    int        // live bytes, including the buffers
	encoders   int        // for each loop and level of compression
	sockets    func() int // measures the kernel's buffers; nil: they need no budget
	maxSockets int
	maxTotal   int          // live heap and sockets
	yielded    atomic.Int64 // see yieldToSockets
	workers    []*worker
	patience   time.Duration // without progress, after which a connection counts as stalled
	reliefs    [resourceKinds]relief
}

func newMemory(available, loops int) *memory {
	buffers := min(available/4, maxBufferedPerLoop*loops)
	m := &memory{
		buffers: loop.NewMemory(buffers, loops), maxHeap: available / 2, encoders: max(available/16/loops/encoderSize, 1),
		sockets: socketUsage(), maxSockets: available / 4, maxTotal: available / 4 * 3, patience: readerPatience,
	}
	if m.sockets != nil {
		m.buffers.BudgetSockets(m.maxSockets / loops)
	}
	return m
}

// memoryHolder is the handler of a client connection, or an HTTP/2 stream of a trusted proxy.
type memoryHolder interface {
	downstreamClient() *client
	// socketBytes returns the size of the kernel's buffers for the client and its requests.
	socketBytes() int
	// buffered returns the number of bytes that the loop holds for the client and its requests.
	buffered() int
	// evict ends the connection, and frees its memory.
	evict()
}

var _ = []memoryHolder{(*http1Downstream)(nil), (*http2Session)(nil), (*tlsDownstream)(nil), (*tcpDownstream)(nil), (*side)(nil)}

// turnEnded enforces the budget, recycles the exchanges that have ended, and updates the gauges.
func (w *worker) turnEnded() {
	w.compressor.spent = 0
	if used, limit := w.Usage(); used > limit {
		w.memory.relieve(shortage{of: ofBuffers, size: memoryHolder.buffered, fair: fairBuffer, usage: (*worker).Usage})
	}
	if w.Now() >= w.nextHeapCheck {
		w.checkHeap()
		if w.Starved() {
			w.closeUnused(shedInterval)
		}
	}
	if w.memory.sockets != nil {
		w.checkSockets()
	}
	w.http1Exchanges.turnEnded()
	w.http2Exchanges.turnEnded()
	clients, servers := w.Connections()
	w.counts.ClientConnections.Set(clients)
	w.counts.ServerConnections.Set(servers)
	w.counts.Buffered.Set(w.Buffered())
}

// checkHeap enforces the limit of the heap. That covers what is not in buffers, such as the state of TLS.
func (w *worker) checkHeap() {
	w.nextHeapCheck = w.Now() + shedInterval
	if used, limit := w.heapUsage(); used > limit {
		w.memory.relieve(shortage{of: ofHeap, size: memoryHolder.buffered, overhead: connectionCost, fair: fairHeap, usage: (*worker).heapUsage})
	}
}

func (w *worker) heapUsage() (used, limit int) { return liveHeap(&w.heap), w.memory.maxHeap }

// liveHeap returns the bytes that the last garbage collection has kept.
func liveHeap(sample *[1]metrics.Sample) int {
	sample[0].Name = "/gc/heap/live:bytes"
	metrics.Read(sample[:])
	return int(sample[0].Value.Uint64())
}

// eachHolder calls f for the holders of the loop, with the network of their client and their size. The requests of a trusted proxy belong
// to the clients that it reports. An HTTP/2 connection that has such requests is a client of its own, which its port identifies.
func (w *worker) eachHolder(sizeOf func(memoryHolder) int, f func(holder memoryHolder, client netip.AddrPort, size int)) {
	network := func(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(networkOf(a), 0) }
	w.Each(func(h loop.Handler) {
		holder, ok := h.(memoryHolder)
		if !ok {
			return
		}
		c, size := holder.downstreamClient(), sizeOf(holder)
		client := network(c.from.Addr())
		switch h := h.(type) {
		case *http1Downstream:
			if h.current != nil && h.current.trusted {
				client = network(h.current.address)
			}
		case *side:
			if h.attempt.source.IsValid() {
				client = network(h.attempt.source)
			}
		case *http2Session:
			h.eachStream(func(s *http2Downstream) {
				if s.exchange.trusted {
					n := sizeOf(s)
					client, size = c.from, size-n
					f(s, network(s.exchange.address), n)
				}
			})
		}
		f(holder, client, size)
	})
}

// onEachLoop runs f on one loop after the other. It skips those that have ended.
func (m *memory) onEachLoop(f func(*worker)) {
	for _, w := range m.workers {
		done := make(chan struct{})
		if w.Do(func() { defer close(done); f(w) }) {
			select {
			case <-done:
			case <-w.ended:
			}
		}
	}
}

// evict closes the victims that still serve the same client.
func (w *worker) evict(victims map[memoryHolder]netip.AddrPort) {
	w.eachHolder(func(memoryHolder) int { return 0 }, func(holder memoryHolder, client netip.AddrPort, _ int) {
		if victim, ok := victims[holder]; ok && victim == client && !streamBodies(holder) {
			w.logRarely("memory is short; closing connections of the clients that hold the most", "client", client.Addr())
			w.counts.Shed.Add(requestwatch.ClientOf(client.Addr()), requestwatch.Failed, faults[stats.MemoryLimit])
			holder.evict()
		}
	})
}

// evict implements [memoryHolder]. An upload gets a response.
func (d *http1Downstream) evict() {
	if x := d.current; x != nil && x.bodyWait != nil {
		x.refuseBuffering()
		return
	}
	d.w.counts.Refuse(stats.MemoryLimit)
	d.Abort()
	d.Lost(nil)
}

// evict implements [memoryHolder].
func (h *http2Session) evict() {
	h.w.counts.Refuse(stats.MemoryLimit)
	h.conn.Abort()
	h.Lost(nil)
}

func (s *http2Downstream) downstreamClient() *client { return s.session.client }

// buffered implements [memoryHolder].
func (s *http2Downstream) buffered() int { return s.held.size() + s.exchange.buffered() }

// evict implements [memoryHolder].
func (s *http2Downstream) evict() {
	switch x := &s.exchange; {
	case x.done:
		s.on.w.counts.Refuse(stats.MemoryLimit)
		s.close(message.Cancel)
	case x.bodyWait != nil:
		x.refuseBuffering()
	default:
		x.finish(conclusion{kind: stalled, code: message.Cancel, refused: true, why: stats.MemoryLimit})
	}
}

// buffered implements [memoryHolder].
func (d *tlsDownstream) buffered() int { return d.Pending() + cap(d.input.held) }

// evict implements [memoryHolder].
func (d *tlsDownstream) evict() {
	d.w.counts.Refuse(stats.MemoryLimit)
	d.Abort()
	d.Lost(nil)
}

// buffered implements [memoryHolder].
func (d *tcpDownstream) buffered() int { return cap(d.input.held) + cap(d.early) }

// evict implements [memoryHolder].
func (d *tcpDownstream) evict() {
	d.w.counts.Refuse(stats.MemoryLimit)
	d.Abort()
	d.Lost(nil)
}

// buffered implements [memoryHolder].
func (s *side) buffered() int { return s.conn.Pending() }

// evict implements [memoryHolder].
func (s *side) evict() {
	s.attempt.client.w.counts.Refuse(stats.MemoryLimit)
	s.abort()
}

// maxLargeHeaders is how many incomplete headers above typicalHead a client may have while memory is short.
const maxLargeHeaders = 8

// admitLargeHeader counts an incomplete header or ClientHello above typicalHead, and reports whether the client may continue it.
func (c *client) admitLargeHeader() bool {
	n := 0
	if !c.largeHeader {
		c.largeHeader, n = true, 1
		c.watchClose()
	}
	n = c.w.largeHeaders.change(netip.AddrPort{}, c.from.Addr(), n)
	return n <= maxLargeHeaders || !c.w.Crowded() || within(c.listener.config().ForwardedFrom, c.from.Addr())
}

// headerEnded undoes admitLargeHeader.
func (c *client) headerEnded() {
	if c.largeHeader {
		c.largeHeader = false
		c.w.largeHeaders.change(netip.AddrPort{}, c.from.Addr(), -1)
	}
}
