package nginx

import (
	"slices"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// noteDefaults reports the defaults of nginx that the translation does not reproduce.
func noteDefaults(s *proxymodel.Site) {
	if len(s.Pools) == 0 {
		return
	}
	if slices.ContainsFunc(s.Pools, func(p *proxymodel.Pool) bool { return p.BufferRequests }) {
		s.AddCaveat("request bodies are buffered in memory, up to 16 MiB; a larger one is streamed")
	}
	if s.ServesRequests() {
		s.AddCaveat("responses are not buffered, so a slow client occupies its server during a large download")
	}
	if slices.ContainsFunc(s.Pools, func(p *proxymodel.Pool) bool { return p.SingleRequest }) {
		s.AddCaveat(proxymodel.SingleRequest + ", as nginx does by default for an upstream block since version 1.29.7")
	}
	s.AddCaveat("retries: up to three servers are tried, for up to 5s if all refuse; nginx also repeats requests that a server has received")
	if slices.ContainsFunc(s.Pools, func(p *proxymodel.Pool) bool { return len(p.Servers) > 1 && (p.MaxFails == nil || *p.MaxFails > 0) }) {
		s.AddCaveat("by default, a server is ejected after 3 consecutive failures until it works again; nginx ejects it after 1, for 10s")
	}
	s.AddCaveat("timeouts that are not written: " + proxymodel.DefaultTimeouts() +
		"; nginx has 60s, but 75s between requests and 10m in stream")
	s.AddCaveat(proxymodel.KeepAliveCaveat)
}
