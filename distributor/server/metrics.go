package server

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/distributor/accesslog"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// register registers all metrics. logDropped may be nil.
func register(reg prometheus.Registerer, x *reporter, l *accesslog.Log, logDropped func() uint64) {
	if logDropped == nil {
		logDropped = func() uint64 { return 0 }
	}
	reg.MustRegister(x.proxy.Stats(), pools{x}, certificates{x.proxy}, directReturns{x.proxy},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: prefix + "access_log_dropped_total",
			Help: "Access log lines that were lost because the file was too slow or could not be written.",
		}, func() float64 { return float64(l.Dropped()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: prefix + "log_dropped_total",
			Help: "Lines of the daemon's log that were lost because standard error was blocked or could not be written.",
		}, func() float64 { return float64(logDropped()) }))
}

const prefix = "drover_distributor_"

// pools is the collector for the state of the pools and their real servers.
type pools struct{ *reporter }

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prefix+name, help, labels, nil)
}

var (
	descServers = describe("pool_servers", "Real servers of a pool, by state (up, down, failed, off).", "pool", "state")
	descActive  = describe("pool_active", "Requests and connections in progress at the real servers of a pool.", "pool")
	descQueued  = describe("pool_queued", "Requests and connections that wait for a real server of a pool.", "pool")
	descVerdict = describe("verdict", "State of the distributor, as in drover status: 0 healthy, 1 degraded, 2 critical.")
	descCheck   = describe("server_check_duration_seconds", "Duration of the last health check of a real server.", "pool", "server")

	descProblems = describe("problems", "Current problems that affect the verdict, by code and severity (degraded, critical).", "code",
		"severity")
	descRouteFails = describe("route_failing", "1 while the requests of a route fail because of a critical problem, else 0.", "route")
	descPoolFails  = describe("pool_failing", "1 while a pool that is in use has no available real server, else 0.", "pool")
)

// serverMetric is a metric that each real server has.
type serverMetric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*admin.BalanceServerStatus) float64
}

func ofServer(name, help string, kind prometheus.ValueType, value func(*admin.BalanceServerStatus) float64) serverMetric {
	return serverMetric{describe("server_"+name, help, "pool", "server"), kind, value}
}

var serverMetrics = []serverMetric{
	ofServer("up", "1 if a real server is neither down nor ejected, whatever its weight; also if it only has another role.",
		prometheus.GaugeValue,
		func(s *admin.BalanceServerStatus) float64 {
			if s.State == "up" || s.State == "off" && s.Reason == "" || s.OtherRole {
				return 1
			}
			return 0
		}),
	ofServer("weight", "Weight of a real server; 0 while it is drained.", prometheus.GaugeValue,
		func(s *admin.BalanceServerStatus) float64 { return float64(s.Weight) }),
	ofServer("active", "Requests and connections in progress at a real server.", prometheus.GaugeValue,
		func(s *admin.BalanceServerStatus) float64 { return float64(s.Active) }),
	ofServer("requests_total", "Requests and connections that a real server has completed or failed.", prometheus.CounterValue,
		func(s *admin.BalanceServerStatus) float64 { return float64(s.Requests) }),
	ofServer("failures_total", "Requests and connections that a real server has failed.", prometheus.CounterValue,
		func(s *admin.BalanceServerStatus) float64 { return float64(s.Failures) }),
	ofServer("sent_bytes_total", "Bytes sent to a real server, counted when a request or connection ends.", prometheus.CounterValue,
		func(s *admin.BalanceServerStatus) float64 { return float64(s.Sent) }),
	ofServer("received_bytes_total", "Bytes received from a real server, counted when a request or connection ends.", prometheus.CounterValue,
		func(s *admin.BalanceServerStatus) float64 { return float64(s.Received) }),
}

// Describe implements [prometheus.Collector].
func (p pools) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descServers, descActive, descQueued, descVerdict, descCheck, descRouteFails, descPoolFails,
		descProblems} {
		ch <- d
	}
	for _, m := range serverMetrics {
		ch <- m.desc
	}
}

// Collect implements [prometheus.Collector].
func (p pools) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	status, perServer := p.status(), !p.view.Load().file.HTTP.NoServerMetrics
	v := verdict.OfDistributor(&status)
	gauge(descVerdict, float64(v.Code()))
	for kind, n := range verdict.CountProblems(&v) {
		gauge(descProblems, n, kind[:]...)
	}
	routes, down := make(map[string]float64), make(map[string]float64)
	for _, name := range p.lastObserved().routes {
		routes[name] = 1
	}
	for i := range status.Routes {
		if r := &status.Routes[i]; r.Requests > 0 {
			gauge(descRouteFails, routes[r.Name], r.Name)
		}
	}
	for _, x := range v.Problems {
		if x.Is(problem.PoolDown) && x.Severity == problem.Critical {
			down[x.Pool] = 1
		}
	}
	for _, pool := range status.Pools {
		gauge(descPoolFails, down[pool.Name], pool.Name)
		states, active := map[string]int{"up": 0, "down": 0, "failed": 0, "off": 0}, 0
		for i := range pool.Servers {
			s := &pool.Servers[i]
			states[s.State]++
			active += s.Active
			if !perServer {
				continue
			}
			for _, m := range serverMetrics {
				ch <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(s), pool.Name, s.Name)
			}
			if !s.Checked.IsZero() {
				gauge(descCheck, s.CheckSeconds, pool.Name, s.Name)
			}
		}
		for state, n := range states {
			gauge(descServers, float64(n), pool.Name, state)
		}
		gauge(descActive, float64(active), pool.Name)
		gauge(descQueued, float64(pool.Waiting), pool.Name)
	}
}
