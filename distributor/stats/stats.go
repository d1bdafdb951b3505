package stats

import (
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/distributor/requestwatch"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/outcome"
)

// Counter is a counter that only increases.
type Counter struct{ n atomic.Uint64 }

// Add adds n.
func (c *Counter) Add(n int) { c.n.Add(uint64(n)) }

// Load returns the value.
func (c *Counter) Load() uint64 { return c.n.Load() }

// Reason is why the distributor rejected a request.
type Reason uint8

const (
	BadRequest      Reason = iota // 400: not HTTP, or ambiguous HTTP
	TooLarge                      // 431
	SlowClient                    // 408
	NoRoute                       // 404
	BadHost                       // 400
	HostMismatch                  // 400
	BadTarget                     // 400
	AmbiguousPath                 // 400
	NoServer                      // 503: the pool has no server that may be used
	QueueFull                     // 503
	QueueTimeout                  // 503
	Unreachable                   // 502
	BrokenOff                     // 502: the server closed the connection before its response was complete
	BadResponse                   // 502
	SlowServer                    // 504
	SlowReader                    // the client did not read the response
	Silent                        // the client connected but sent nothing
	Unauthorized                  // 401, or the response of an authentication service
	AuthBusy                      // 503: too many passwords are being checked
	AuthFailed                    // 502, 503 or 504: the authentication service failed
	RateLimit                     // 429
	ConnectionLimit               // 429, or the connection was closed
	MemoryLimit                   // the connection or stream was closed, because the buffers of the event loop are full
	RoutingBusy                   // 503: too many requests wait for slow regular expressions
	RepliesLost                   // the client has not acknowledged the direct replies of its server
	reasons
)

// OfRoute returns the reason for a refusal by route.Table.Match.
func OfRoute(r route.Refusal) Reason {
	return [...]Reason{BadRequest, NoRoute, BadHost, HostMismatch, BadTarget, AmbiguousPath, HostMismatch, Unauthorized}[r]
}

// String returns the name used in metrics and logs.
func (r Reason) String() string {
	return [...]string{"bad_request", "too_large", "slow_client", "no_route", "bad_host", "host_mismatch", "bad_target", "ambiguous_path",
		"no_server", "queue_full", "queue_timeout", "unreachable", "broken_off", "bad_response", "slow_server",
		"slow_reader", "silent", "unauthorized", "auth_busy", "auth_failed", "rate_limit", "connection_limit",
		"memory_limit", "routing_busy", "replies_lost"}[r]
}

// Loop has the counters of one event loop. Only the loop increments them; any goroutine may read them.
type Loop struct {
	Refused [reasons]Counter

	Copied, Spliced Counter // bytes forwarded, in both directions

	HandshakesFull, HandshakesResumed, HandshakesFailed Counter

	Opened, Reused, Retried Counter // connections to servers, and requests that were retried on another server

	MirrorsDropped, Panics Counter

	Shed requestwatch.Counter // connections that were closed for lack of memory, and requests that have failed without a route

	ClientConnections, ServerConnections, Buffered Gauge // see [Usage]

	site atomic.Pointer[Site]
	_    [64]byte // padding: no other data shares the last cache line
}

// Refuse counts a rejected request.
func (l *Loop) Refuse(why Reason) { l.Refused[why].Add(1) }

// Site has the counters for the listeners, routes and pools of a configuration, with the same indexes.
type Site struct {
	file      *distconf.File
	Listeners []*Listener
	Routes    []*Requests   // by route: all requests
	Pools     []*Requests   // by pool: requests to which a server responded
	Servers   [][]*Requests // by pool and server: requests to which the server responded
}

// Listener counts the connections of a listener.
type Listener struct {
	Accepted Counter
	Recent   outcome.Counter // see [Set.MoveRecent]
	last     atomic.Int64    // the time of the last connection since started; 0 before the first
}

var started = time.Now()

// Accept counts a connection.
func (l *Listener) Accept() {
	l.Accepted.Add(1)
	l.last.Store(int64(time.Since(started)))
}

// Use returns the counters for f. Listeners, routes and pools keep their counts if their names are the same as before.
func (l *Loop) Use(f *distconf.File) *Site {
	old := l.site.Load()
	if old == nil {
		old = &Site{file: &distconf.File{}}
	}
	s := &Site{file: f}
	s.Listeners = keep(f.Listeners, old.file.Listeners, old.Listeners, func(l *distconf.Listener) string { return l.Name })
	s.Routes = keep(f.Routes, old.file.Routes, old.Routes, func(r *distconf.Route) string { return r.Name })
	s.Pools = keep(f.Pools, old.file.Pools, old.Pools, func(p *distconf.Pool) string { return p.Name })
	before := make(map[string]int, len(old.file.Pools))
	for i := range old.file.Pools {
		before[old.file.Pools[i].Name] = i
	}
	for i := range f.Pools {
		var servers []distconf.Server
		var counters []*Requests
		if j, known := before[f.Pools[i].Name]; known {
			servers, counters = old.file.Pools[j].Servers, old.Servers[j]
		}
		s.Servers = append(s.Servers, keep(f.Pools[i].Servers, servers, counters, func(s *distconf.Server) string { return s.Name }))
	}
	l.site.Store(s)
	return s
}

func keep[T, C any](list, before []T, counters []*C, name func(*T) string) []*C {
	known := make(map[string]*C, len(before))
	for i := range before {
		known[name(&before[i])] = counters[i]
	}
	out := make([]*C, len(list))
	for i := range list {
		if out[i] = known[name(&list[i])]; out[i] == nil {
			out[i] = new(C)
		}
	}
	return out
}

// Requests counts responses by status and records their durations.
type Requests struct {
	// Recent and RecentReplies are only used for routes; see [Set.MoveRecent].
	Recent, RecentReplies outcome.Counter

	Outcomes  requestwatch.Counter
	classes   [6]Counter // 0: no response, as for connections
	durations atomic.Pointer[histogram]
}

// Answered counts a response with its status (0: no response) and the time since the request header.
func (r *Requests) Answered(status int, took time.Duration) {
	if status >= 600 {
		status = 0
	}
	r.classes[status/100].Add(1)
	h := r.durations.Load()
	if h == nil { // most routes of a long list are never used
		h = new(histogram)
		r.durations.Store(h)
	}
	h.add(took)
}
