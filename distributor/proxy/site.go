package proxy

import (
	"container/list"
	"crypto/tls"
	"maps"
	"net/netip"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// site is a configuration with everything derived from it. It is immutable.
type site struct {
	file   *distconf.File
	routes *route.Table
	pools  []*balance.Pool
	queues []*queue // by index of the pool

	poolIndex map[string]int       // by name
	removed   map[string]poolState // pools of earlier sites that still had requests

	sessions []*sessions // by index of the pool; nil for pools without sticky sessions
	files    *files
	identity *identityFields
	limiters map[*distconf.RateLimit]*limiter

	certificates []*servedCertificates // by index of the listener; nil for listeners without TLS
}

func newSite(f *distconf.File, old *site, keys *ticketKeys, issued *issued) (*site, error) {
	s := &site{file: f, routes: route.New(f), identity: identityFieldsOf(f)}
	if old != nil {
		s.files, s.limiters = old.files, old.limiters
	}
	onlyMembers := old != nil && len(f.Listeners) > 0 && len(old.file.Listeners) > 0 && &f.Listeners[0] == &old.file.Listeners[0]
	if !onlyMembers {
		var err error
		if s.files, err = readFiles(f); err != nil {
			return nil, err
		}
		s.files.tls, err = newSiteTLS(f, keys, issued, old.certificatesInUse())
		if err != nil {
			return nil, err
		}
		s.limiters = limitersOf(f, s.limiters)
	}
	s.certificates = s.files.tls.served
	s.addPools(old)
	return s, nil
}

// poolState is what a pool keeps over reloads.
type poolState struct {
	balancer *balance.Pool
	queue    *queue
}

// addPools creates the pools. They inherit the state of those with the same names in old, which may be nil.
func (s *site) addPools(old *site) {
	known := map[string]poolState{}
	if old != nil {
		maps.Copy(known, old.removed)
		for name, i := range old.poolIndex {
			known[name] = poolState{old.pools[i], old.queues[i]}
		}
	}
	s.poolIndex = make(map[string]int, len(s.file.Pools))
	for i := range s.file.Pools {
		c := &s.file.Pools[i]
		before := known[c.Name]
		delete(known, c.Name)
		if before.queue == nil {
			before.queue = &queue{clients: map[netip.Addr]*list.List{}}
		}
		s.poolIndex[c.Name] = i
		s.pools, s.queues = append(s.pools, balance.New(c, before.balancer)), append(s.queues, before.queue)
		s.sessions = append(s.sessions, sessionsOf(c))
	}
	maps.DeleteFunc(known, func(_ string, p poolState) bool { return p.balancer.Idle() })
	for name, p := range known {
		if i, ok := old.poolIndex[name]; ok {
			own := poolRef{old, i}.detach()
			known[name] = poolState{own.balancer(), p.queue}
			p.queue.use(own)
		}
	}
	s.removed = known
}

// activateQueues makes the queues choose from the pools of this site.
func (s *site) activateQueues() {
	for i, q := range s.queues {
		q.use(poolRef{s, i})
	}
}

// listenerTLS returns the TLS configuration of a listener, or nil.
func (s *site) listenerTLS(listener int) *tls.Config { return s.files.tls.listeners[listener] }

// upstreamTLS returns the TLS configuration for connections to a server of a pool, or nil.
func (s *site) upstreamTLS(pool, member int) *tls.Config {
	return s.files.tls.upstream(pool, &s.file.Pools[pool].Servers[member])
}
