package balance

import "time"

// A server that fails fast looks idle. So one with more errors than the others keeps its share, but takes over no requests of busy servers.
const (
	allErrors   = 1 << 16       // the error rate of a server that fails all requests
	errorMargin = allErrors / 4 // a difference that chance rarely causes
	errorMemory = 32            // responses in the moving average
	errorPeers  = 8             // servers that one is compared with
)

// Rate adds a response to the error rate of a server. Concurrent calls may lose one.
func (p *Pool) Rate(server int, failed bool) {
	rate := &p.servers[server].errorRate
	switch old := rate.Load(); {
	case failed:
		rate.Store(old + (allErrors-old)/errorMemory)
	case old >= errorMemory:
		rate.Store(old - old/errorMemory)
	}
}

// errorProne reports whether a server has clearly more errors than another usable one.
func (p *Pool) errorProne(u *usable, server int) bool {
	rate := p.servers[server].errorRate.Load()
	if rate <= errorMargin {
		return false
	}
	for n, i := min(len(u.servers), errorPeers), 0; i < n; i++ {
		if s := p.servers[u.servers[i*len(u.servers)/n]]; s.errorRate.Load() < rate-errorMargin && !s.trial.Load() {
			return true
		}
	}
	return false
}

// takeOver is like take, for a request whose first choice was another server.
func (p *Pool) takeOver(u *usable, server int, now time.Duration) bool {
	return !p.errorProne(u, server) && p.take(server, now)
}
