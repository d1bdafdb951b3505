package proxy

import (
	"container/list"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/distributor/balance"
)

// queue has the attempts that wait for a server of a pool. All loops share it, and it survives reloads. Clients take turns, each with its
// oldest attempt. The loop that releases a server chooses it for the next attempt, and notifies the loop of that attempt.
//
// While the oldest requests are abandoned before their response, which wastes the work of servers, the newest are served first.
type queue struct {
	mu      sync.Mutex // guards everything below, the lanes, and the waiters
	target  poolRef    // the latest version of the pool
	picker  *balance.Picker
	lanes   []*lane
	clients map[netip.Addr]*list.List // the waiters of each client, oldest first
	most    int                       // no client has more waiters
	tickets uint64

	wasted      bool          // the last outcome that countOutcome has recorded
	newestUntil time.Duration // the newest requests are served first until then
}

const (
	// The newest requests are served first for newestTime after two consecutive requests have wasted the work of a server.
	newestTime = 2 * time.Second
	// A client with several requests then lets up to fairTurns others go first, if they are among the newest maxSkipped requests.
	fairTurns, maxSkipped = 8, 64
)

// lane has the waiters that accept the same servers. If the first one gets no server, neither do the others.
type lane struct {
	laneKey
	turns   list.List // of *turn; the first one is next
	clients map[netip.Addr]*turn
	waiters list.List // of all clients, oldest first
	served  int       // number of waiters that got a server
}

type laneKey struct {
	preference // for queue.target
	// starved is the loop that has failed to open a connection for these waiters, or nil. Only that loop serves the lane.
	starved  *worker
	ordered  bool // the waiters are connections, which always keep their order
	bridging bool // the waiters try again by themselves: see [bridge]
}

// turn has the waiters of one client in a lane.
type turn struct {
	waiters list.List // oldest first
	ticket  uint64    // orders the turns of different lanes
	inLane  *list.Element
	served  int // value of lane.served after the last of its waiters got a server; 0: none has
}

// waiter is the place of an attempt in a queue. It counts against the length of the queue until it is displaced or leaves.
type waiter struct {
	attempt  *attempt // only for its own loop
	w        *worker
	queue    *queue
	client   netip.Addr
	key      uint64
	origin   balance.Origin
	bridging bool // as in its laneKey

	lane                     *lane // nil after it has got a server or lost its place
	inTurn, inClient, inLane *list.Element

	displaced bool
	granted   poolRef // the pool that counts member as active; zero unless a server was chosen
	member    int
}

// use makes the queue choose servers from another version of its pool.
func (q *queue) use(target poolRef) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.lanes {
		l.preference = l.translate(q.target, target)
	}
	q.target, q.picker = target, target.balancer().Picker()
	q.picker.Queued = true
}

// countOutcome records whether a request that got a server from the queue was abandoned or answered. Clients take turns, so the answers
// to the others separate the departures of a single one.
func (q *queue) countOutcome(wasted bool, now time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if wasted && q.wasted {
		q.newestUntil = now + newestTime
	}
	q.wasted = wasted
}

// countDeparture records that the client of x has left. If x is the oldest waiter, returning to the usual order would waste work again.
func (q *queue) countDeparture(x *waiter, now time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now < q.newestUntil && x.lane != nil && x.inLane.Prev() == nil {
		q.newestUntil = max(q.newestUntil, now+newestTime/2)
	}
}

// add gives x a place, and reports whether there was one. key refers to the pool from. If first is true, x is ahead of the other waiters of
// its client.
func (q *queue) add(x *waiter, key laneKey, from poolRef, first bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.target.balancer().Wait() && !q.displace(x.client) {
		return false
	}
	key.preference = key.translate(from, q.target)
	x.lane = q.laneOf(key)
	t := x.lane.clients[x.client]
	if t == nil {
		q.tickets++
		t = &turn{ticket: q.tickets}
		x.lane.clients[x.client], t.inLane = t, x.lane.turns.PushBack(t)
	}
	all := q.clients[x.client]
	if all == nil {
		all = list.New()
		q.clients[x.client] = all
	}
	if first {
		x.inTurn, x.inClient = t.waiters.PushFront(x), all.PushFront(x)
	} else {
		x.inTurn, x.inClient = t.waiters.PushBack(x), all.PushBack(x)
	}
	x.inLane = x.lane.waiters.PushBack(x)
	q.most = max(q.most, all.Len())
	return true
}

func (q *queue) laneOf(key laneKey) *lane {
	for _, l := range q.lanes {
		if l.laneKey == key {
			return l
		}
	}
	l := &lane{laneKey: key, clients: map[netip.Addr]*turn{}}
	q.lanes = append(q.lanes, l)
	return l
}

// displace takes the newest place of the client with the most places, unless that would leave it with fewer than the newcomer.
func (q *queue) displace(newcomer netip.Addr) bool {
	wanted := 1
	if own := q.clients[newcomer]; own != nil {
		wanted += own.Len()
	}
	if q.most <= wanted {
		return false
	}
	var longest *list.List
	q.most = 0
	for _, all := range q.clients {
		if all.Len() > q.most {
			longest, q.most = all, all.Len()
		}
	}
	if q.most <= wanted {
		return false
	}
	x := longest.Back().Value.(*waiter)
	q.unlink(x)
	x.displaced = true
	x.w.Do(x.Flush)
	return true
}

func (q *queue) unlink(x *waiter) {
	l, all := x.lane, q.clients[x.client]
	t := l.clients[x.client]
	x.lane = nil
	l.waiters.Remove(x.inLane)
	all.Remove(x.inClient)
	t.waiters.Remove(x.inTurn)
	if all.Len() == 0 {
		delete(q.clients, x.client)
	}
	if t.waiters.Len() == 0 {
		l.turns.Remove(t.inLane)
		delete(l.clients, x.client)
	}
	if l.turns.Len() == 0 {
		q.lanes = slices.DeleteFunc(q.lanes, func(other *lane) bool { return other == l })
	}
}

// leave frees the place of x. Afterwards, no other loop changes x.
func (q *queue) leave(x *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if x.lane != nil {
		q.unlink(x)
	}
	if !x.displaced {
		q.target.balancer().Leave()
	}
}

// dispatch gives the free servers to the waiters whose turn it is. w is the calling loop.
func (q *queue) dispatch(w *worker) {
	q.mu.Lock()
	defer q.mu.Unlock()
	var space [8]*lane
	open := space[:0]
	for _, l := range q.lanes {
		if !l.bridging && (l.starved == nil || l.starved == w && w.retrying != q) {
			open = append(open, l)
		}
	}
	for len(open) > 0 {
		next := 0
		for i, l := range open {
			if l.next().ticket < open[next].next().ticket {
				next = i
			}
		}
		// After a shortage, the next waiter only tries when this one has connected.
		if l := open[next]; !q.serve(l, w) || l.turns.Len() == 0 || l.starved != nil {
			open = slices.Delete(open, next, next+1)
		}
	}
}

func (l *lane) next() *turn { return l.turns.Front().Value.(*turn) }

// newest returns the newest waiter whose client has not just been served.
func (l *lane) newest() *waiter {
	pause := min(l.turns.Len()-1, fairTurns)
	for e, n := l.waiters.Back(), 0; e != nil && n < maxSkipped; e, n = e.Prev(), n+1 {
		x := e.Value.(*waiter)
		if t := l.clients[x.client]; t.served == 0 || l.served-t.served >= pause {
			return x
		}
	}
	return l.next().waiters.Back().Value.(*waiter)
}

// serve ends the wait of the next waiter of a lane, and reports whether it has. If the pool has no servers left, the waiter gets none.
func (q *queue) serve(l *lane, w *worker) bool {
	x := l.next().waiters.Front().Value.(*waiter)
	if !l.ordered && w.Now() < q.newestUntil {
		x = l.newest()
	}
	member, outcome := l.pick(q.picker, w.Now(), x.key, x.origin)
	if outcome == balance.Full {
		return false
	}
	if outcome == balance.Picked {
		x.granted, x.member = q.target, member
	}
	q.tickets++
	l.served++
	t := l.clients[x.client]
	t.ticket, t.served = q.tickets, l.served
	l.turns.MoveToBack(t.inLane)
	q.unlink(x)
	if l.starved != nil {
		w.retrying = q
	}
	if x.w == w {
		w.FlushLater(x)
	} else if !x.w.Do(x.Flush) && outcome == balance.Picked {
		q.target.balancer().Cancel(member)
	}
	return true
}

// Flush implements [loop.Flusher]. It continues the attempt after it has got a server, or has lost its place.
func (x *waiter) Flush() {
	if x.w.retrying == x.queue {
		x.w.retrying = nil
	}
	starved := false
	if a := x.attempt; a != nil {
		a.resumeFromQueue()
		starved = a.waiter != nil
	}
	if !starved {
		x.queue.dispatch(x.w)
	}
}
