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
	tls    []*tls.Config // by index of the listener; nil for listeners without TLS
	toTLS  []*tls.Config // by index of the pool; nil for pools without TLS

	sessions []*sessions // by index of the pool; nil for pools without sticky sessions
	files    *files
	identity *identityFields
	limiters map[*config.RateLimit]*limiter

	certificates []*servedCertificates // by index of the listener; nil for listeners without TLS
}

func newSite(f *config.File, old *site, keys *ticketKeys, issued *issued, log *slog.Logger) (*site, error) {
	var listeners, toServers []*tls.Config
	var certificates []*servedCertificates
	var named *files
	var limiters, before map[*config.RateLimit]*limiter
	if old != nil {
		before = old.limiters
	}
	if old != nil && len(f.Listeners) > 0 && len(old.file.Listeners) > 0 && &f.Listeners[0] == &old.file.Listeners[0] {
		limiters = before
		listeners, toServers, named, certificates = old.tls, old.toTLS, old.files, old.certificates // only the members of the pools have changed
	} else {
		var err error
		if toServers, err = serverTLS(f); err != nil {
			return nil, err
		}
		if listeners, certificates, err = tlsConfigs(f, keys, issued); err != nil {
			return nil, err
		}
		if named, err = readFiles(f); err != nil {
			return nil, err
		}
		named.requireCertificates(f, listeners)
		limiters = limitersOf(f, before)
		for i := range listeners {
			if f.Listeners[i].ACME != nil && listeners[i] != nil {
				issued.validate(listeners[i])
			}
		}
	}
	s := &site{file: f, routes: route.New(f), tls: listeners, toTLS: toServers, files: named, limiters: limiters, certificates: certificates}
	s.identity = identityFieldsOf(f)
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
func (s *site) listenerTLS(listener int) *tls.Config { return s.tls[listener] }

// upstreamTLS returns the TLS configuration for connections to a server of a pool, or nil.
func (s *site) upstreamTLS(pool, _ int) *tls.Config { return s.toTLS[pool] }
