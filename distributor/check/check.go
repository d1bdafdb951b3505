package check

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/risefall"
	"github.com/drover-lb/drover/internal/host/exhausted"
)

// Prober checks a server once. It returns nil if the server is healthy, and otherwise an error with the reason. It is called concurrently,
// and must return soon after ctx ends. For a Unix socket, server is invalid, and c.Socket has the path.
type Prober func(ctx context.Context, server netip.AddrPort, c *distconf.Check) error

// inFlight is the maximum number of concurrent probes.
const inFlight = 256

// Checker runs the health checks of a configuration.
type Checker struct {
	probe Prober
	log   *slog.Logger
	slots chan struct{}

	mu      sync.Mutex // guards the following fields
	ctx     context.Context
	targets map[target]*state
	use     *use
	running sync.WaitGroup
	starved time.Time // when it was last logged that this host is out of resources
}

// target is a check of one server address.
type target struct {
	server netip.AddrPort
	check  distconf.Check
}

// endpoint returns the server as text for the log.
func (t *target) endpoint() string {
	return distconf.Endpoint{Address: t.server, Socket: t.check.Socket}.String()
}

// state is the state of a target.
type state struct {
	stop   context.CancelFunc
	track  risefall.Track
	reason string        // of the last failure
	began  time.Time     // start of the last probe
	took   time.Duration // its duration
	// refused is when a probe last found that the server accepts no connections.
	refused time.Time
	// faults counts a failure as a success if the program has replied, as one with another role does.
	faults risefall.Track
	known  chan struct{} // closed when the state is no longer unknown
	// added is set if a reload has added the server. It gets requests while its state is unknown, so its first failure decides.
	added bool
	// blocked is why the probes since blockedSince could not run; nil if the last one could.
	blocked      error
	blockedSince time.Time
}

// use is a configuration, and the callback that receives the state of its servers.
type use struct {
	servers map[target][]server
	set     func(pool, server int, up bool)
	pools   []distconf.Pool
}

type server struct{ pool, server int }

// endpoints returns the real servers of all pools. u may be nil.
func (u *use) endpoints() map[distconf.Endpoint]bool {
	out := make(map[distconf.Endpoint]bool)
	for i := 0; u != nil && i < len(u.pools); i++ {
		for j := range u.pools[i].Servers {
			out[u.pools[i].Servers[j].Endpoint()] = true
		}
	}
	return out
}

// New returns a Checker whose probes end with ctx. It probes nothing before Use.
func New(ctx context.Context, probe Prober, log *slog.Logger) *Checker {
	return &Checker{probe: probe, log: log, slots: make(chan struct{}, inFlight), ctx: ctx, targets: map[target]*state{}}
}

// Use replaces the configuration whose servers are probed. It calls set for each server with a known state immediately, and then after each
// change. Servers whose address and check are unchanged keep their state.
func (c *Checker) Use(f *distconf.File, set func(pool, server int, up bool)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := &use{servers: map[target][]server{}, set: set, pools: f.Pools}
	for i := range f.Pools {
		for j := range f.Pools[i].Servers {
			for _, t := range targets(&f.Pools[i], j) {
				u.servers[t] = append(u.servers[t], server{i, j})
			}
		}
	}
	former := c.use.endpoints()
	for t, s := range c.targets {
		if u.servers[t] == nil {
			s.stop()
			delete(c.targets, t)
		}
	}
	checked, empty := map[string]bool{}, map[string]bool{}
	if c.use != nil {
		for i := range c.use.pools {
			checked[c.use.pools[i].Name] = len(c.use.pools[i].Checks) > 0
			empty[c.use.pools[i].Name] = len(c.use.pools[i].Servers) == 0
		}
	}
	c.use = u
	for t := range u.servers {
		if c.targets[t] == nil {
			ctx, stop := context.WithCancel(c.ctx)
			s := &state{stop: stop, known: make(chan struct{}), added: len(former) > 0}
			for _, x := range u.servers[t] {
				p := &f.Pools[x.pool]
				// Requests wait for a restarting container, whose name returns before its program listens.
				awaited := p.FailClosed && empty[p.Name]
				s.added = s.added && !former[p.Servers[x.server].Endpoint()] && !awaited
			}
			c.targets[t] = s
			c.running.Go(func() { c.run(ctx, t, s) })
		}
	}
	for i := range f.Pools {
		for j := range f.Pools[i].Servers {
			if len(f.Pools[i].Checks) > 0 || checked[f.Pools[i].Name] { // without its checks, a server is up again
				c.report(server{i, j})
			}
		}
	}
}

// Await returns when the state of each target is known, or when ctx ends.
func (c *Checker) Await(ctx context.Context) {
	c.mu.Lock()
	all := slices.Collect(maps.Values(c.targets))
	c.mu.Unlock()
	for _, s := range all {
		select {
		case <-s.known:
		case <-ctx.Done():
			return
		}
	}
}

// Wait returns when all probes have ended. Cancel the context of New first.
func (c *Checker) Wait() { c.running.Wait() }

// preferred reports whether a server is not the fallback address of a name. mu is held.
func (c *Checker) preferred(s server) bool { return !c.use.pools[s.pool].Servers[s.server].Fallback }

func targets(p *distconf.Pool, server int) (out []target) {
	s := &p.Servers[server]
	for _, check := range p.Checks {
		at := netip.AddrPortFrom(cmp.Or(s.CheckAddress, s.Address.Addr()), cmp.Or(s.CheckPort, check.Port, s.Address.Port()))
		check.Socket = s.Socket
		if s.CheckPort != 0 && s.CheckPort != s.Address.Port() || s.CheckAddress.IsValid() {
			check.SendProxy = 0
		}
		if p.TLS != nil && check.UsesTLS() {
			check.TLS.ServerName = cmp.Or(check.TLS.ServerName, s.Host)
		}
		out = append(out, target{at, check})
	}
	return out
}

// report passes the state of a server to the callback, if it is known. A pool that fails closed needs the results of all checks.
// mu is held.
func (c *Checker) report(s server) {
	p := &c.use.pools[s.pool]
	up := 0
	for _, t := range targets(p, s.server) {
		switch c.targets[t].track.State {
		case risefall.Down:
			c.use.set(s.pool, s.server, false)
			return
		case risefall.Up:
			up++
		case risefall.Unknown:
		}
	}
	if up == len(p.Checks) || up > 0 && !p.FailClosed {
		c.use.set(s.pool, s.server, true)
	}
}

// Result is the state of one health check of a real server.
type Result struct {
	Check  distconf.Check
	Target string // address and port, or Unix socket
	Track  risefall.Track
	Reason string        // of the last failure
	Began  time.Time     // start of the last probe; zero before the first result
	Took   time.Duration // its duration
	// OtherRole is set if the check selects a role, and has marked the server down although it replies.
	OtherRole bool
	// Refused is when a probe last found that the server accepts no connections, even if that did not mark it down.
	Refused time.Time
}

// declinedError is a failure in which the program has replied, for example with status 503.
type declinedError interface {
	error
	Declined() bool
}

// Results returns the state of all checks, by the names of the pool and the server.
func (c *Checker) Results() map[[2]string][]Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make(map[[2]string][]Result)
	for i := range c.use.pools {
		p := &c.use.pools[i]
		for j := range p.Servers {
			key := [2]string{p.Name, p.Servers[j].Name}
			for _, t := range targets(p, j) {
				s := c.targets[t]
				selects := t.check.SelectsRole || p.OneBackup && p.FailClosed
				otherRole := selects && s.track.State == risefall.Down && s.faults.State == risefall.Up
				out[key] = append(out[key], Result{t.check, t.endpoint(), s.track, s.reason, s.began, s.took, otherRole, s.refused})
			}
		}
	}
	return out
}

// Reasons returns why real servers are down, by the names of the pool and the server.
func (c *Checker) Reasons() map[[2]string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make(map[[2]string]string)
	for i := range c.use.pools {
		p := &c.use.pools[i]
		for j := range p.Servers {
			for _, t := range targets(p, j) {
				if s := c.targets[t]; s.track.State == risefall.Down {
					out[[2]string{p.Name, p.Servers[j].Name}] = string(t.check.Kind) + ": " + s.reason
					break
				}
			}
		}
	}
	return out
}

// run probes one target until ctx ends.
func (c *Checker) run(ctx context.Context, t target, s *state) {
	for {
		select {
		case c.slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		timed, cancel := context.WithTimeout(ctx, t.check.Timeout)
		err := c.probe(timed, t.server, &t.check)
		cancel()
		<-c.slots
		if ctx.Err() != nil {
			return
		}
		interval := c.result(t, s, began, err)
		interval += time.Duration((rand.Float64() - 0.5) / 5 * float64(interval))
		timer := time.NewTimer(time.Until(began.Add(interval)))
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return
		}
	}
}

// starvedEvery is the minimum time between two log messages about exhausted resources.
const starvedEvery = time.Minute

// exhausted reports whether a probe failed because this host is out of resources. The state of the server is then unchanged. mu is held.
func (c *Checker) exhausted(err error) bool {
	if err == nil || !exhausted.Is(err) {
		return false
	}
	if time.Since(c.starved) >= starvedEvery {
		c.starved = time.Now()
		c.log.Error("cannot run health checks; keeping the current state of the real servers", "error", err)
	}
	return true
}

// result records the result of a probe, and returns the time between its start and the next one.
func (c *Checker) result(t target, s *state, began time.Time, err error) time.Duration {
	reason := ""
	if err != nil {
		reason = err.Error()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.exhausted(err) {
		s.blocked, s.blockedSince = err, cmp.Or(s.blockedSince, began)
		return t.check.Interval
	}
	s.blocked, s.blockedSince = nil, time.Time{}
	s.reason, s.began, s.took = cmp.Or(reason, s.reason), began, time.Since(began)
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.EHOSTUNREACH) {
		s.refused = time.Now()
	}
	fault := reason
	if _, ok := errors.AsType[declinedError](err); ok {
		fault = ""
	}
	first, fall := s.track.State == risefall.Unknown, t.check.Fall
	if first && s.added {
		fall = 1
	}
	s.faults.Add(fault, time.Now(), t.check.Rise, fall)
	if s.track.Add(reason, time.Now(), t.check.Rise, fall) && c.targets[t] == s {
		if first {
			defer close(s.known)
		}
		switch {
		case !slices.ContainsFunc(c.use.servers[t], c.preferred):
			c.log.Debug("the state of a fallback address has changed", "server", t.endpoint(), "reason", reason)
		case s.track.State == risefall.Down:
			c.log.Warn("a real server is down", "server", t.endpoint(), "check", t.check.Kind, "reason", reason)
		case !first:
			c.log.Info("a real server is up again", "server", t.endpoint(), "check", t.check.Kind)
		}
		for _, x := range c.use.servers[t] {
			c.report(x)
		}
	}
	if s.track.Changing() {
		return t.check.Fast
	}
	return t.check.Interval
}
