package proxy

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/stats"
)

// Limits for the buffers of an event loop. Each connection is limited by itself, and more tightly from [loop.Loop.Crowded] on, but an
// HTTP/2 client can fill the window of every stream.
const (
	maxBuffered = 256 << 20
	// Above maxBuffered, the connections that hold most are closed until shedTo is reached, but none with up to fairBuffer.
	shedTo     = maxBuffered * 3 / 4
	fairBuffer = 128 << 10
	// shedInterval is the pause after a search that has found too little to close.
	shedInterval = 100 * time.Millisecond
)

// memoryHolder is the handler of a client connection that can hold much memory.
type memoryHolder interface {
	loop.Handler
	// buffered returns the number of bytes that the loop holds for the client and its requests.
	buffered() int
	Abort()
}

// turnEnded enforces the limit for buffers, recycles the exchanges that have ended, and updates the gauges.
func (w *worker) turnEnded() {
	w.compressor.spent = 0
	if w.Buffered() > maxBuffered && w.Now() >= w.nextShed {
		w.shed(shedTo)
	}
	w.http1Exchanges.turnEnded()
	w.http2Exchanges.turnEnded()
	clients, servers := w.Connections()
	w.counts.ClientConnections.Set(clients)
	w.counts.ServerConnections.Set(servers)
	w.counts.Buffered.Set(w.Buffered())
}

// shed closes the connections with the most buffered data until the loop holds at most target bytes.
func (w *worker) shed(target int) {
	type candidate struct {
		memoryHolder
		size int
	}
	var all []candidate
	w.Each(func(h loop.Handler) {
		if holder, ok := h.(memoryHolder); ok {
			if n := holder.buffered(); n > fairBuffer {
				all = append(all, candidate{holder, n})
			}
		}
	})
	slices.SortFunc(all, func(a, b candidate) int { return b.size - a.size })
	for _, c := range all {
		if w.Buffered() <= target {
			return
		}
		w.logRarely("the buffers of an event loop are full; closing the connections that hold most")
		w.counts.Refuse(stats.MemoryLimit)
		c.Abort()
		c.Lost(nil)
	}
	if w.Buffered() > target {
		w.nextShed = w.Now() + shedInterval
	}
}
