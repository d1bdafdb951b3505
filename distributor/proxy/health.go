package proxy

import (
	"log/slog"
	"time"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// logEjections logs when a server of a pool is ejected after failed requests, and when it is restored.
func logEjections(p *balance.Pool, c *distconf.Pool, log *slog.Logger) {
	p.Ejected = func(server int, d time.Duration) {
		log.Warn("a real server was ejected after failed requests", "pool", c.Name, "server", c.Servers[server].Endpoint().String(), "for", d)
	}
	p.Suspected = func(now bool) {
		if now {
			log.Error("all servers of a pool failed their health checks at once; keeping them in service", "pool", c.Name)
		} else {
			log.Info("health checks of a pool are effective again", "pool", c.Name)
		}
	}
	p.Restored = func(server int) {
		log.Info("an ejected real server is in service again", "pool", c.Name, "server", c.Servers[server].Endpoint().String())
	}
}

// SetUp returns a function that sets the result of a server's health checks. The indexes refer to the current configuration.
func (p *Proxy) SetUp() func(pool, server int, up bool) {
	pools := p.current().pools
	return func(pool, server int, up bool) {
		b := pools[pool]
		wasDown := b.State(server, clock()) == "down"
		b.SetUp(server, up)
		if (!up || wasDown) && b.Failing != nil { // what responds now may be another host
			b.Failing(server)
		}
		if b.MustClose(server) {
			for _, w := range p.workers {
				w.Do(w.closeDown)
			}
		}
	}
}

// Pools returns the state of all pools.
func (p *Proxy) Pools() []admin.BalanceStatus {
	pools := p.current().pools
	out := make([]admin.BalanceStatus, len(pools))
	for i := range pools {
		out[i] = pools[i].Status(clock())
	}
	return out
}

// LastLapses returns [balance.Pool.LastLapse] for each real server with a host name, by the names of the pool and the server.
func (p *Proxy) LastLapses() map[[2]string]time.Time {
	s, out := p.current(), map[[2]string]time.Time{}
	for i, pool := range s.pools {
		c := &s.file.Pools[i]
		for j := range c.Servers {
			if c.Servers[j].Host != "" {
				out[[2]string{c.Name, c.Servers[j].Name}] = pool.LastLapse(j, clock())
			}
		}
	}
	return out
}

// OnFailure sets a function that is called when a real server with a host name has failed a request or its health checks, and when it
// passes these again. It is called by the event loops, and must not block.
func (p *Proxy) OnFailure(f func(host string)) { p.failing.Store(&f) }

// watchFailures connects the pools of a new site to the log, and to the function of [Proxy.OnFailure].
func (p *Proxy) watchFailures(s *site) {
	for i, pool := range s.pools {
		c := &s.file.Pools[i]
		logEjections(pool, c, p.log)
		if len(c.Names) == 0 {
			continue
		}
		pool.Failing = func(server int) {
			if f := p.failing.Load(); f != nil && c.Servers[server].Host != "" {
				(*f)(c.Servers[server].Host)
			}
		}
	}
}
