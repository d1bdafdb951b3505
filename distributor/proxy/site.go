package proxy

import (
	"crypto/tls"
	"log/slog"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/route"
)

// site is a configuration with everything derived from it. It is immutable.
type site struct {
	file   *config.File
	routes *route.Table
	pools  []*balance.Pool

	sessions []*sessions // by index of the pool; nil for pools without sticky sessions
	files    *files
	identity *identityFields
	limiters map[*config.RateLimit]*limiter

	certificates []*servedCertificates // by index of the listener; nil for listeners without TLS
}

func newSite(f *config.File, old *site, keys *ticketKeys, issued *issued, log *slog.Logger) (*site, error) {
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
		if s.files.tls, err = newSiteTLS(f, keys, issued); err != nil {
			return nil, err
		}
		s.limiters = limitersOf(f, s.limiters)
	}
	s.certificates = s.files.tls.served
	for i := range f.Pools {
		var before *balance.Pool
		if old != nil {
			for j := range old.file.Pools {
				if old.file.Pools[j].Name == f.Pools[i].Name {
					before = old.pools[j]
				}
			}
		}
		s.pools = append(s.pools, balance.New(&f.Pools[i], before))
		s.sessions = append(s.sessions, sessionsOf(&f.Pools[i]))
		logEjections(s.pools[i], &f.Pools[i], log)
	}
	return s, nil
}

// listenerTLS returns the TLS configuration of a listener, or nil.
func (s *site) listenerTLS(listener int) *tls.Config { return s.files.tls.listeners[listener] }

// upstreamTLS returns the TLS configuration for connections to a server of a pool, or nil.
func (s *site) upstreamTLS(pool, member int) *tls.Config {
	return s.files.tls.upstream(pool, &s.file.Pools[pool].Servers[member])
}
