package balance

import (
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

// Status returns the current state of the pool. It omits the fallback addresses of names, unless they replace the preferred ones.
func (p *Pool) Status(now time.Duration) admin.BalanceStatus {
	out := admin.BalanceStatus{
		Name: p.config.Name, Waiting: p.Waiting(), Servers: make([]admin.BalanceServerStatus, 0, len(p.servers)), Unresolved: p.config.Unresolved,
		MinServers: p.config.MinServers,
	}
	up := make([]bool, len(p.servers))
	for i := range up {
		up[i] = p.State(i, now) == "up"
	}
	p.dropFallbacks(up)
	for i, s := range p.servers {
		c := &p.config.Servers[i]
		if c.Fallback && !up[i] && p.Active(i) == 0 {
			continue
		}
		out.Servers = append(out.Servers, admin.BalanceServerStatus{
			Name: c.Name, Address: c.Endpoint().String(), State: p.State(i, now), Weight: c.Weight, Active: p.Active(i),
			Failures: s.failures.Load(), Backup: c.Backup, Since: time.Unix(0, s.changed.Load()), Requests: s.requests.Load(),
			Sent: s.sent.Load(), Received: s.received.Load(), SessionsUntil: p.SessionsUntil(i), ReportedDown: c.ReportedDown,
		})
	}
	return out
}
