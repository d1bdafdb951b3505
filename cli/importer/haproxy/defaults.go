package haproxy

import (
	"slices"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

const redispatches = "retries go to another server at once, as with option redispatch, and " +
	"continue for queue_timeout, at most 10s, if all servers refuse"

// noteDefaults reports the defaults of HAProxy that the translation does not reproduce.
func noteDefaults(s *proxymodel.Site) {
	if len(s.Pools) == 0 {
		return
	}
	s.AddCaveat(redispatches)
	limited := func(x proxymodel.Server) bool { return x.MaxConnections > 0 }
	if slices.ContainsFunc(s.Pools, func(p *proxymodel.Pool) bool { return slices.ContainsFunc(p.Servers, limited) }) {
		s.AddCaveat("a queue has 1024 places, drops the requests of clients that have closed, and serves the newest first in an overload")
	}
	if s.ServesRequests() {
		s.AddCaveat("unless a pool has single_request, all requests reuse idle connections to servers, as with http-reuse always")
		s.AddCaveat("a request is cancelled at its server when its client leaves, as with option abortonclose")
	}
	s.AddCaveat("timeouts that are not written: " + proxymodel.DefaultTimeouts() +
		"; HAProxy uses timeout client or server instead, or has no limit")
	s.AddCaveat(proxymodel.KeepAliveCaveat)
}
