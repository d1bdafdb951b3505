package balance

import (
	"math/rand/v2"
	"time"
)

// minShare is the part of its share that a server gets at the beginning of a slow start.
const minShare = 0.05

// startRamp begins a slow start.
func (s *server) startRamp() { s.rampSince.Store(int64(max(time.Since(started), 1))) }

// share returns the part of its usual requests that a server gets now, up to 1.
func (p *Pool) share(server int, now time.Duration) float64 {
	since := time.Duration(p.servers[server].rampSince.Load())
	if since == 0 || p.config.SlowStart == 0 || now-since >= p.config.SlowStart {
		return 1
	}
	return max(float64(now-since)/float64(p.config.SlowStart), minShare)
}

// maxDraws limits the search for a server that takes a diverted request.
const maxDraws = 32

// divert passes a part of the requests of a server in its slow start to another one, if that is free. It returns the server that counts the
// request. With hashing, the key decides, so that each key moves only once.
func (k *Picker) divert(server int, u *usable, now time.Duration, random, key uint64) int {
	p := k.pool
	var lots rand.PCG // the selection has used the bits of random and key
	if p.hashes(key) {
		lots.Seed(key, 0)
	} else {
		lots.Seed(random, 0)
	}
	accepts := func(i int) bool { return float64(lots.Uint64()>>11)/(1<<53) < p.share(i, now) }
	if len(u.servers) == 1 || accepts(server) {
		return server
	}
	// The second choice may be in its slow start as well.
	other := k.choose(u, now, random, key, server)
	if other >= 0 && !accepts(other) {
		p.Cancel(other)
		other = -1
		for draws := 0; other < 0 && draws < maxDraws; draws++ {
			if i := u.at(uint32(lots.Uint64())); accepts(i) && p.take(i, now) {
				other = i
			}
		}
	}
	if other < 0 {
		return server
	}
	p.Cancel(server)
	return other
}
