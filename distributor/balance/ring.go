package balance

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// ring has several points per server on the circle of hash values, in proportion to its weight. A key belongs to the next point, so adding
// or removing a server moves only its own keys (consistent hashing, Karger et al., 1997).
type ring []point

type point struct {
	at     uint64
	server int32
}

// points returns the number of points of a server with average weight. More points give more even shares, but need more memory: 16 bytes
// each.
func points(servers int) int {
	if servers > 500 {
		return 160
	}
	return 1000
}

func newRing(servers []distconf.Server) ring {
	n, weight := 0, 0
	for i := range servers {
		if w := servers[i].Weight; w > 0 && !servers[i].Fallback {
			n, weight = n+1, weight+w
		}
	}
	weight = max(weight, 1)
	r := make(ring, 0, (points(n)+1)*n)
	for i := range servers {
		w := servers[i].Weight
		if w == 0 {
			continue
		}
		address, _ := servers[i].Address.MarshalBinary()
		if s := servers[i].Socket; s != "" {
			address = []byte(s)
		}
		address = append(address, 0, 0, 0, 0)
		for j := range max(points(n)*n*w/weight, 1) {
			for b := range 4 {
				address[len(address)-1-b] = byte(j >> (8 * b))
			}
			r = append(r, point{xxhash.Sum64(address), int32(i)})
		}
	}
	slices.SortFunc(r, func(a, b point) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.server, b.server)) })
	return r
}

// search returns the index of the first point from key on, or the length of the ring.
func (r ring) search(key uint64) int {
	return sort.Search(len(r), func(i int) bool { return r[i].at >= key })
}

// home returns the server of a key among a selection, or -1.
func (r ring) home(key uint64, in []bool) int {
	first := r.search(key)
	for i := range r {
		if s := r[(first+i)%len(r)].server; in[s] {
			return int(s)
		}
	}
	return -1
}

// hashes reports whether the ring selects the server for a key.
func (p *Pool) hashes(key uint64) bool { return p.config.Balance == distconf.Hashed && key != NoKey }

// keepsSession reports whether a request with a key waits for a server that has reached its connection limit, as a sticky session does.
func (p *Pool) keepsSession(key uint64) bool {
	h := &p.config.Hash
	ofSessions := h.Factor == distconf.NoBalanceLimit && h.By != distconf.ByPath
	return ofSessions && p.hashes(key) && p.config.Queue > 0
}

// isSettled reports whether a server, which may be -1, gets all of its keys: it is neither on trial nor in its slow start.
func (p *Pool) isSettled(server int, now time.Duration) bool {
	return server >= 0 && !p.servers[server].trial.Load() && p.share(server, now) == 1
}

// isBelowBound reports whether a server has less than Factor percent of its share of a total number of requests.
func (p *Pool) isBelowBound(u *usable, server int, total uint64) bool {
	if p.config.Hash.Factor == distconf.NoBalanceLimit {
		return true
	}
	share := uint64(p.config.Hash.Factor) * total * uint64(p.config.Servers[server].Weight)
	return uint64(p.servers[server].active.Load()) < (share+100*u.weight-1)/(100*u.weight)
}

// hashed selects the first server from key on whose load is below its bound (consistent hashing with bounded loads: Mirrokni, Thorup,
// Zadimoghaddam, 2016). The bound is Factor percent of the server's share of all active requests, including this one.
func (p *Pool) hashed(u *usable, now time.Duration, key uint64, avoid int) int {
	r := p.ring
	first := r.search(key)
	total := uint64(max(p.total.Load(), 0)) + 1
	home, skipped := -1, false
	for i := range r {
		s := int(r[(first+i)%len(r)].server)
		if !u.in[s] || s == avoid {
			continue
		}
		if home < 0 {
			home = s
		}
		if s != home && p.errorProne(u, s) { // its small load also lowers the bound, which the others cannot meet then
			if !skipped && p.take(home, now) {
				return home
			}
			skipped = true
			continue
		}
		if p.isBelowBound(u, s, total) && p.take(s, now) {
			return s
		}
	}
	return -1
}
