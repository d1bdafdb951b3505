package proxy

import (
	"net/netip"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync/atomic"
	"time"
)

// The kinds of memory that have a limit.
const (
	ofBuffers = iota
	ofHeap
	ofSockets
	resourceKinds
)

// shortage describes a kind of memory that has exceeded its limit.
type shortage struct {
	of       int
	usage    func(*worker) (used, limit int)
	size     func(memoryHolder) int
	overhead int // of each holder, in addition to its size
	fair     int // a client may hold this much in any case
}

// relief is the reaction to one kind of shortage.
type relief struct {
	running atomic.Bool
	barred  atomic.Pointer[barred] // nil: none
}

// barred are the clients whose new requests are refused.
type barred struct {
	all     bool
	clients map[netip.AddrPort]bool // see eachHolder; true: for all pools
	// pools are the pools to which this applies, identified by their queues. The key nil means all.
	pools map[*queue]bool
}

// admits reports whether there is memory for another request or connection of a client, whose pool is not known yet.
func (m *memory) admits(client netip.Addr) bool { return m.admitsTo(client, nil) }

// admitsTo is like admits, for the pool with this queue.
func (m *memory) admitsTo(client netip.Addr, pool *queue) bool {
	for i := range m.reliefs {
		b := m.reliefs[i].barred.Load()
		if b == nil {
			continue
		}
		always, listed := b.clients[netip.AddrPortFrom(networkOf(client), 0)]
		if always || (b.all || listed) && (b.pools[pool] || b.pools[nil]) {
			return false
		}
	}
	return true
}

// relieve starts to close stalled connections and to refuse requests, until the shortage has ended.
func (m *memory) relieve(s shortage) {
	if m.reliefs[s.of].running.CompareAndSwap(false, true) {
		go m.enforce(s)
	}
}

func (m *memory) enforce(s shortage) {
	r := &m.reliefs[s.of]
	defer r.running.Store(false)
	defer r.barred.Store(nil)
	for {
		all, buffered, used, limit := m.survey(&s)
		if used <= limit {
			return
		}
		if s.of == ofBuffers { // memory that a loop has taken or freed since its visit must not be attributed to the other holders
			used = buffered
		}
		victims, b := s.decide(all, used, limit, m.ceiling(s.of, used, limit))
		r.barred.Store(&b)
		if len(victims) == 0 {
			time.Sleep(shedInterval)
			continue
		}
		m.onEachLoop(func(w *worker) { w.evict(victims) })
		if s.of == ofHeap {
			runtime.GC() // renews the measurement
		}
	}
}

// ceiling returns the usage of one kind at which the process is about to run out of memory. A kind may borrow what the others leave free.
func (m *memory) ceiling(of, used, limit int) int {
	others := 0
	switch of {
	case ofSockets:
		others = liveHeap(new([1]metrics.Sample))
	case ofBuffers:
		others = max(liveHeap(new([1]metrics.Sample))-used, 0)
		if m.sockets != nil {
			others += m.sockets()
		}
	}
	return max(limit/2*3, m.maxTotal-others)
}

// holding is the memory of one holder.
type holding struct {
	holder memoryHolder
	client netip.AddrPort // see eachHolder
	pool   *queue         // see poolOf
	size   int
	moving bool // its transfer makes progress
	rank   int  // what the client holds after its larger connections were closed
}

// survey returns the holders of all loops, the sum of the loops' buffers, and the highest usage. It must not run on a loop.
func (m *memory) survey(s *shortage) (all []holding, buffered, used, limit int) {
	m.onEachLoop(func(w *worker) {
		buffered += w.Buffered()
		if u, l := s.usage(w); u > used {
			used, limit = u, l
		}
		w.eachHolder(s.size, func(holder memoryHolder, client netip.AddrPort, size int) {
			if n := size + s.overhead; n > 0 {
				moving := movedSince(holder, max(w.Now()-m.patience, 0))
				all = append(all, holding{holder: holder, client: client, pool: poolOf(holder, s.size), size: n, moving: moving})
			}
		})
	})
	return all, buffered, used, limit
}

// rankHoldings puts the largest connection of the client that holds the most first, and so on. It returns the total size.
func rankHoldings(all []holding) (total int) {
	slices.SortFunc(all, func(a, b holding) int { return a.size - b.size })
	totals := map[netip.AddrPort]int{}
	for i := range all {
		totals[all[i].client] += all[i].size
		all[i].rank = totals[all[i].client]
		total += all[i].size
	}
	slices.SortFunc(all, func(a, b holding) int { return b.rank - a.rank })
	return total
}

// shares is the number of equal parts of a budget. A client with at most one part is only refused if many clients fill the budget.
const shares = 64

// decide attributes the usage above three quarters of the limit to the clients that hold the most. Their stalled connections are closed.
// The others stay up to the ceiling, and bar their client from new requests.
func (s *shortage) decide(all []holding, used, limit, ceiling int) (victims map[memoryHolder]netip.AddrPort, b barred) {
	total := rankHoldings(all)
	if s.of == ofSockets { // the group's figure includes other processes and closed sockets
		used = min(used, total)
	}
	victims, b.clients = map[memoryHolder]netip.AddrPort{}, map[netip.AddrPort]bool{}
	usageOf := func(size int) int { return int(float64(used) * float64(size) / float64(total)) }
	// One client must not affect the others, and neither must a heap that has other content.
	full := func() bool { return s.of != ofHeap && total > 0 && usageOf(total-all[0].rank) > limit/8*9 }
	excess, share := used-limit/4*3, limit/shares
	for _, h := range all {
		if h.rank <= s.fair || excess <= 0 && !full() {
			break
		}
		switch {
		case !h.moving || used > ceiling:
			victims[h.holder] = h.client
			used -= h.size
		case excess > 0 || h.rank > share:
			b.clients[h.client] = b.clients[h.client] || h.rank > share && h.rank > total/poolShares
		}
		excess -= h.size
	}
	b.all = full() && usageOf(sizeWithin(share, all)) > limit/4*3
	b.pools = largePools(all, total)
	return victims, b
}

// poolShares is the number of equal parts of the usage. A pool with less than one part is not to blame for a shortage, unless many pools
// are that small. Only a client with more than one part is barred from such a pool.
const poolShares = 4

// largePools returns the pools that hold a share of the total size, or the average if that is less.
func largePools(all []holding, total int) map[*queue]bool {
	sizes, large := map[*queue]int{}, map[*queue]bool{}
	for _, h := range all {
		sizes[h.pool] += h.size
	}
	for pool, size := range sizes {
		large[pool] = size >= total/max(poolShares, len(sizes))
	}
	return large
}

// poolOf returns the queue of the pool for which a holder has most of its memory, or nil.
func poolOf(holder memoryHolder, sizeOf func(memoryHolder) int) *queue {
	var a *attempt
	switch h := holder.(type) {
	case *http1Downstream:
		if h.current != nil {
			a = &h.current.trip.attempt
		}
	case *http2Session:
		most := -1
		h.eachStream(func(s *http2Downstream) {
			if n := sizeOf(s); n > most {
				a, most = &s.exchange.trip.attempt, n
			}
		})
	case *http2Downstream:
		a = &h.exchange.trip.attempt
	case *tcpDownstream:
		a = &h.attempt
	case *side:
		a = h.attempt
	}
	if a == nil || a.site == nil {
		return nil
	}
	return a.queue()
}

// sizeWithin returns the total size of ranked holdings, without what each client holds above a share.
func sizeWithin(share int, all []holding) (total int) {
	for _, h := range all {
		total += min(h.rank, share) - min(h.rank-h.size, share)
	}
	return total
}

// movedSince reports whether a transfer of the holder has made progress after a time. Collecting a header or a body is none.
func movedSince(holder memoryHolder, t time.Duration) (moved bool) {
	c := holder.downstreamClient()
	switch h := holder.(type) {
	case *http1Downstream:
		x := h.current
		moved = (c.Pending() > 0 || x != nil && x.responding) && c.LastSent() > t || x != nil && x.trip.movedSince(t)
	case *http2Session:
		moved = h.lastData > t
		h.eachStream(func(s *http2Downstream) { moved = moved || s.exchange.trip.movedSince(t) })
	case *http2Downstream:
		return h.backlog().last > t || h.exchange.trip.movedSince(t)
	case *side:
		moved = max(h.conn.LastSent(), h.peer.conn.LastSent()) > t || h.sides[1].conn.LastDelivery() > t
	}
	return moved || c.LastDelivery() > t
}

func (t *roundTrip) movedSince(since time.Duration) bool {
	return t.up != nil && t.transmitted && (t.active > since || t.up.backlog().last > since || t.up.lastDelivery() > since)
}
