package stats

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/distributor/requestwatch"
	"github.com/drover-lb/drover/internal/health/outcome"
)

// Set adds up the counters of a distributor's event loops. It is a [prometheus.Collector].
type Set struct{ loops []*Loop }

// Of returns a Set of the given loops.
func Of(loops ...*Loop) *Set { return &Set{loops} }

// Totals are the sums of all loops for one route or pool.
type Totals struct {
	Name    string
	Classes [6]uint64 // responses by the first digit of their status; 0: no response
	Times   Times
}

// Class returns the name of an index in [Totals.Classes].
func Class(i int) string { return [...]string{"none", "1xx", "2xx", "3xx", "4xx", "5xx"}[i] }

// Reading has the sums of all loops.
type Reading struct {
	Routes, Pools []Totals
	Listeners     []Connections
	Refused       map[string]uint64 // by reason

	Copied, Spliced                                     uint64
	HandshakesFull, HandshakesResumed, HandshakesFailed uint64
	Opened, Reused, Retried                             uint64
}

// Connections is the number of connections that a listener accepted.
type Connections struct {
	Name     string
	Accepted uint64
}

// Read adds up the counters of all loops.
func (s *Set) Read() Reading {
	out := Reading{Refused: map[string]uint64{}}
	routes, pools, listeners := map[string]int{}, map[string]int{}, map[string]int{}
	for _, l := range s.loops {
		for i := range reasons {
			out.Refused[i.String()] += l.Refused[i].n.Load()
		}
		for _, x := range []struct {
			to   *uint64
			from *Counter
		}{
			{&out.Copied, &l.Copied}, {&out.Spliced, &l.Spliced}, {&out.Opened, &l.Opened}, {&out.Reused, &l.Reused}, {&out.Retried, &l.Retried},
			{&out.HandshakesFull, &l.HandshakesFull}, {&out.HandshakesResumed, &l.HandshakesResumed}, {&out.HandshakesFailed, &l.HandshakesFailed},
		} {
			*x.to += x.from.n.Load()
		}
		site := l.site.Load()
		if site == nil {
			continue
		}
		for i, r := range site.Routes {
			add(&out.Routes, routes, site.file.Routes[i].Name, r)
		}
		for i, p := range site.Pools {
			add(&out.Pools, pools, site.file.Pools[i].Name, p)
		}
		for i, c := range site.Listeners {
			name := site.file.Listeners[i].Name
			at, known := listeners[name]
			if !known {
				at = len(out.Listeners)
				listeners[name] = at
				out.Listeners = append(out.Listeners, Connections{Name: name})
			}
			out.Listeners[at].Accepted += c.Accepted.n.Load()
		}
	}
	return out
}

// UsedWithin returns the names of the listeners that have accepted a connection within d.
func (s *Set) UsedWithin(d time.Duration) map[string]bool {
	out := make(map[string]bool)
	for _, l := range s.loops {
		for i, site := 0, l.site.Load(); site != nil && i < len(site.Listeners); i++ {
			if last := time.Duration(site.Listeners[i].last.Load()); last != 0 && time.Since(started)-last < d {
				out[site.file.Listeners[i].Name] = true
			}
		}
	}
	return out
}

// Servers returns the responses of real servers, by the name of their pool.
func (s *Set) Servers() map[string][]Totals {
	out := make(map[string][]Totals)
	known := make(map[string]map[string]int)
	for _, l := range s.loops {
		site := l.site.Load()
		if site == nil {
			continue
		}
		for i := range site.file.Pools {
			p := &site.file.Pools[i]
			if known[p.Name] == nil {
				known[p.Name] = make(map[string]int, len(p.Servers))
			}
			list := out[p.Name]
			for j, r := range site.Servers[i] {
				add(&list, known[p.Name], p.Servers[j].Name, r)
			}
			out[p.Name] = list
		}
	}
	return out
}

// TakeOutcomes returns the outcomes since the last call.
func (s *Set) TakeOutcomes() requestwatch.Samples {
	out := requestwatch.Samples{}
	for _, l := range s.loops {
		out.Take(requestwatch.Subject{}, &l.Shed)
		site := l.site.Load()
		if site == nil {
			continue
		}
		for i, r := range site.Routes {
			of := requestwatch.Subject{Route: site.file.Routes[i].Name}
			if pool := site.file.Routes[i].Pool; pool >= 0 {
				of.Pool = site.file.Pools[pool].Name
			}
			out.Take(of, &r.Outcomes)
		}
		for i, servers := range site.Servers {
			for j, r := range servers {
				out.Take(requestwatch.Subject{Pool: site.file.Pools[i].Name, Server: site.file.Pools[i].Servers[j].Name}, &r.Outcomes)
			}
		}
	}
	return out
}

// MoveRecent moves the outcomes with which a verification compares a change to h.
func (s *Set) MoveRecent(h *outcome.History, now time.Time) {
	for _, l := range s.loops {
		site := l.site.Load()
		if site == nil {
			continue
		}
		for i, x := range site.Listeners {
			h.Add(outcome.Subject{Kind: outcome.Listener, Name: site.file.Listeners[i].Name}, x.Recent.Take(), now)
		}
		for i, x := range site.Routes {
			h.Add(outcome.Subject{Kind: outcome.Route, Name: site.file.Routes[i].Name}, x.Recent.Take(), now)
			h.Add(outcome.Subject{Kind: outcome.Replies, Name: site.file.Routes[i].Name}, x.RecentReplies.Take(), now)
		}
	}
}

func add(list *[]Totals, known map[string]int, name string, r *Requests) {
	i, there := known[name]
	if !there {
		i = len(*list)
		known[name] = i
		*list = append(*list, Totals{Name: name})
	}
	t := &(*list)[i]
	for c := range r.classes {
		t.Classes[c] += r.classes[c].n.Load()
	}
	t.Times.add(r.durations.Load())
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prometheus.BuildFQName("drover", "distributor", name), help, labels, nil)
}

var (
	descRequests = desc("requests_total", "Requests by route and by status class, 1xx to 5xx; "+
		"none for connections, and for clients that disconnected before the response.", "route", "code")
	descDuration    = desc("request_duration_seconds", "Time from the request header to the end of the response, by route.", "route")
	descPool        = desc("pool_duration_seconds", "Time from the request header to the end of the response, by pool, for requests to which a real server responded.", "pool")
	descRefused     = desc("refused_total", "Requests that the distributor rejected, by reason.", "reason")
	descBytes       = desc("bytes_total", "Bytes sent, by way: copied by the process or spliced by the kernel.", "way")
	descAccepted    = desc("connections_total", "Connections accepted, by listener.", "listener")
	descHandshakes  = desc("tls_handshakes_total", "TLS handshakes, by result (full, resumed, failed).", "result")
	descConnections = desc("server_connections_total", "Connections to real servers that requests used, by kind (opened, reused).", "kind")
	descRetried     = desc("retries_total", "Requests that were retried on another real server.")
)

// Describe implements [prometheus.Collector].
func (s *Set) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		descRequests, descDuration, descPool, descRefused, descBytes, descAccepted, descHandshakes, descConnections, descRetried,
		descOpen, descBuffered, descMirrors, descPanics,
	} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector]. It omits routes and pools without requests.
func (s *Set) Collect(ch chan<- prometheus.Metric) {
	count := func(d *prometheus.Desc, v uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
	}
	r := s.Read()
	for i := range r.Routes {
		t := &r.Routes[i]
		for class, n := range t.Classes {
			if n > 0 {
				count(descRequests, n, t.Name, Class(class))
			}
		}
	}
	for _, x := range []struct {
		d    *prometheus.Desc
		list []Totals
	}{{descDuration, r.Routes}, {descPool, r.Pools}} {
		for i := range x.list {
			if t := &x.list[i]; t.Times.Count > 0 {
				ch <- prometheus.MustNewConstHistogram(x.d, t.Times.Count, t.Times.Sum.Seconds(), t.Times.cumulative(), t.Name)
			}
		}
	}
	for i := range reasons {
		count(descRefused, r.Refused[i.String()], i.String())
	}
	for _, l := range r.Listeners {
		count(descAccepted, l.Accepted, l.Name)
	}
	count(descBytes, r.Copied, "copied")
	count(descBytes, r.Spliced, "spliced")
	count(descHandshakes, r.HandshakesFull, "full")
	count(descHandshakes, r.HandshakesResumed, "resumed")
	count(descHandshakes, r.HandshakesFailed, "failed")
	count(descConnections, r.Opened, "opened")
	count(descConnections, r.Reused, "reused")
	count(descRetried, r.Retried)
	s.collectUsage(ch)
}

var _ prometheus.Collector = (*Set)(nil)
