package balance

import (
	"time"

	"github.com/drover-lb/drover/distributor/config"
)

// minShare is the part of its share that a server gets at the beginning of a slow start.
const minShare = 0.05

// startRamp begins a slow start.
func (s *server) startRamp() { s.rampSince.Store(int64(max(time.Since(started), 1))) }

// share returns the part of its usual requests that a server gets now, up to 1.
func (p *Pool) share(server int, now time.Duration) float64 {
	since := time.Duration(p.servers[server].rampSince.Load())
	if since == 0 || now-since >= p.config.SlowStart {
		return 1
	}
	return max(float64(now-since)/float64(p.config.SlowStart), minShare)
}

// divert passes a part of the requests of a server in its slow start to another one, if that is free. It returns the server that counts the
// request. With hashing, the key decides, so that each key moves only once.
func (k *Picker) divert(server int, u *usable, now time.Duration, random, key uint64) int {
	p, lot := k.pool, random
	if p.config.Balance == config.Hashed {
		lot = key
	}
	const mix = 0x9e3779b97f4a7c15 // the selection has used the same bits
	if len(u.servers) == 1 || float64(lot*mix>>11)/(1<<53) < p.share(server, now) {
		return server
	}
	other := k.choose(u, now, random, key, server)
	if other < 0 {
		return server
	}
	p.Cancel(server)
	return other
}
