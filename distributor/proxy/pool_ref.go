package proxy

import (
	"math/rand/v2"
	"time"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// poolRef is a pool in one version of the configuration. Pools of different versions are the same if they have the same name, and their
// servers if they have the same address.
type poolRef struct {
	site *site
	pool int
}

func (p poolRef) config() *distconf.Pool  { return &p.site.file.Pools[p.pool] }
func (p poolRef) balancer() *balance.Pool { return p.site.pools[p.pool] }
func (p poolRef) queue() *queue           { return p.site.queues[p.pool] }

// in returns the same pool in another site, and whether it has one.
func (p poolRef) in(s *site) (poolRef, bool) {
	i, ok := s.poolIndex[p.config().Name]
	return poolRef{s, i}, ok
}

// memberIn returns the index that a server has in another version of the pool, or -1. member may be -1.
func (p poolRef) memberIn(to poolRef, member int) int {
	if member < 0 || p == to {
		return member
	}
	return to.balancer().Index(p.config().Servers[member].Endpoint())
}

// preference has the servers of a pool that an attempt seeks or avoids.
type preference struct {
	keep     int           // server that has the client's session, or -1
	avoid    int           // server that has failed last, or -1
	pinned   bool          // only keep may be selected
	failures uint8         // used elements of failed
	failed   [attempts]int // servers that were unreachable
}

// translate returns the preference for another version of the pool.
func (p preference) translate(from, to poolRef) preference {
	p.keep, p.avoid = from.memberIn(to, p.keep), from.memberIn(to, p.avoid)
	for i := range p.failures {
		p.failed[i] = from.memberIn(to, p.failed[i])
	}
	return p
}

// pick selects a server: the one that has the client's session, unless a server has failed the request.
func (p *preference) pick(picker *balance.Picker, now time.Duration, key uint64, o balance.Origin) (int, balance.Outcome) {
	if p.keep >= 0 && (p.pinned || p.avoid < 0 && p.failures == 0) {
		if outcome := picker.KeepFor(now, p.keep, o); outcome != balance.Down {
			return p.keep, outcome
		}
	}
	if p.pinned {
		return -1, balance.Down
	}
	if p.failures == attempts-1 {
		failed := p.failed
		return picker.Last(now, rand.Uint64(), key, failed[:p.failures])
	}
	return picker.PickFor(now, rand.Uint64(), key, p.avoid, o)
}
