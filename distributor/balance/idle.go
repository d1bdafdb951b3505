package balance

import (
	"cmp"
	"math/bits"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// maxPassedOver limits how many idle servers one request examines that may not take it.
const maxPassedOver = 16

// idleSet finds the idle ones among the usable servers, without reading the load of each. All event loops share it.
//
// Invariant: the bit of an idle server is set. A request does not clear it when it takes the server; a search does, when it finds the
// server busy, and leaves the bit in [server.idleBit] to be set again. So requests write nothing here while the pool is quiet, and only
// read a few words while all servers are busy.
type idleSet struct {
	words []atomic.Uint64
	bits  []idleBit // by position; the heaviest servers come first
	peers []int32   // by server: the number of positions whose servers may take over its requests
}

// idleBit is the place of a server in an [idleSet].
type idleBit struct {
	word   *atomic.Uint64
	mask   uint64
	server int
}

func (b *idleBit) set() {
	if b.word.Load()&b.mask == 0 {
		b.word.Or(b.mask)
	}
}

// newIdleSet returns the set for some of the servers. One that has at most half the weight of another, such as a canary, is not its peer:
// it would get most requests while the heavier servers are busy.
func newIdleSet(servers []distconf.Server, usable []int) idleSet {
	order := slices.Clone(usable)
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(servers[b].Weight-servers[a].Weight, a-b) })
	x := idleSet{words: make([]atomic.Uint64, (len(order)+63)/64), bits: make([]idleBit, len(order)), peers: make([]int32, len(servers))}
	for at, i := range order {
		x.bits[at] = idleBit{word: &x.words[at/64], mask: 1 << (at % 64), server: i}
		x.bits[at].set()
		x.peers[i] = int32(sort.Search(len(order), func(j int) bool { return 2*servers[order[j]].Weight <= servers[i].Weight }))
	}
	return x
}

// takeIdle counts a request for an idle server instead of its first choice, and returns that server, or -1. It is never avoid.
func (p *Pool) takeIdle(u *usable, choice int, now time.Duration, random uint32, avoid int) int {
	x := &u.idle
	end := int(x.peers[choice])
	from, words, passedOver := int(scale(random, uint64(end))), (end+63)/64, 0
	for n, w := 0, from/64; n < words; n, w = n+1, w+1 {
		if w == words {
			w = 0
		}
		word := x.words[w].Load()
		if word == 0 {
			continue
		}
		if rest := end - 64*w; rest < 64 {
			word &= 1<<rest - 1
		}
		for word = bits.RotateLeft64(word, -from); word != 0; word &= word - 1 {
			bit := &x.bits[64*w+(bits.TrailingZeros64(word)+from)%64]
			switch i := bit.server; {
			case p.servers[i].load() > 0:
				p.servers[i].clearUntilIdle(bit)
			case i != avoid && p.mayRelieve(u, i, choice, now) && p.countIfIdle(i):
				return i
			case passedOver == maxPassedOver:
				return -1
			default:
				passedOver++
			}
		}
	}
	return -1
}

// mayRelieve reports whether an idle server may get the requests of a busy one. It may not if it is idle for a reason: it fails fast, or
// its slow start has not come as far.
func (p *Pool) mayRelieve(u *usable, idle, busy int, now time.Duration) bool {
	s := p.servers[idle]
	failsFast := s.refusals.Load() > 0 || s.trial.Load() || p.errorProne(u, idle)
	return !failsFast && (p.config.SlowStart == 0 || p.share(idle, now) >= p.share(busy, now))
}

// countIfIdle counts a new request for a server that has none. Of several event loops, only one succeeds.
func (p *Pool) countIfIdle(i int) bool {
	if s := p.servers[i]; s.load() > 0 || !s.active.CompareAndSwap(0, 1) {
		return false
	}
	p.total.Add(1)
	return true
}

// clearUntilIdle clears the bit of a busy server until its last request has ended.
func (s *server) clearUntilIdle(bit *idleBit) {
	bit.word.And(^bit.mask)
	if s.idleBit.Load() != bit {
		if other := s.idleBit.Swap(bit); other != nil { // of another version of the usable servers
			other.set()
		}
	}
	s.reportIfIdle() // that request may have ended meanwhile
}

// reportIfIdle must follow each decrease of the load.
func (s *server) reportIfIdle() {
	if bit := s.idleBit.Load(); bit != nil && s.load() == 0 {
		bit.set()
	}
}

// release ends an active request.
func (s *server) release() {
	if s.active.Add(-1) == 0 {
		s.reportIfIdle()
	}
}
