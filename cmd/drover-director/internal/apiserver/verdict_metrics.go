package apiserver

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/verdict"
	"github.com/drover-lb/drover/controller/health"
)

var (
	descVerdict = routingDesc("verdict",
		"Verdict of this director on the site, as the exit status of drover status --check: 0 healthy, 1 degraded, 2 critical, 3 unknown.")
	descProblems = routingDesc("problems", "Current problems that affect the verdict, by code and severity (degraded, critical).", "code",
		"severity")
	descServiceUp = serviceDesc("service_up", "1 if the clients of a service are served according to health checks, VIPs and routes, else 0.")
	descServing   = serviceDesc("service_serving_servers", "Real servers of a service that get new connections and are not down.")

	descServerUp = serviceDesc("server_up", "0 if checks or the agent have marked a real server down, even if it stays in the "+
		"table; else 1, also if it only has another role.", "server")
	descServerDrained = serviceDesc("server_drained", "1 while a real server is drained, else 0.", "server")
	descServerWeight  = serviceDesc("server_weight", "Weight of a real server in this director's IPVS table; 0 if it is drained or out.",
		"server")
	descServerNow = serviceDesc("server_open_connections",
		"Connections of a real server in this director's IPVS table, by state (active, inactive).", "server", "state")
	descServerConns = serviceDesc("server_connections_total", "Connections that this director has forwarded to a real server.", "server")
	descServerBytes = serviceDesc("server_received_bytes_total", "Bytes from clients that this director has forwarded to a real server.",
		"server")
	descServerLatency = serviceDesc("server_check_duration_seconds",
		"Duration of the latest health check of a real server; the slowest if it has several.", "server")
)

// verdictMetrics collects the verdict, and the health and traffic of services and real servers.
type verdictMetrics struct{ *Server }

// Describe implements [prometheus.Collector].
func (verdictMetrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descVerdict, descProblems, descServiceUp, descServing,
		descServerUp, descServerDrained, descServerWeight, descServerNow, descServerConns, descServerBytes, descServerLatency} {
		out <- d
	}
}

// Collect implements [prometheus.Collector].
func (m verdictMetrics) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), trafficTimeout)
	defer cancel()
	site, err := m.site(ctx)
	if err != nil {
		v := verdict.Unavailable(err)
		out <- gauge(descVerdict, float64(v.Code()))
		return
	}
	v := verdict.Of(site)
	out <- gauge(descVerdict, float64(v.Code()))
	problems := make(map[[2]string]float64)
	for _, p := range v.Problems {
		if p.Severity != api.Notice {
			problems[[2]string{p.Code, string(p.Severity)}]++
		}
	}
	for labels, n := range problems {
		out <- gauge(descProblems, n, labels[:]...)
	}
	list := site.Services.Services
	perServer := !m.ownFile().HTTP.NoServerMetrics
	for i := range list[:min(len(list), maxServiceMetrics)] {
		s := &list[i]
		out <- gauge(descServiceUp, boolValue(verdict.Serves(s)), s.Name)
		out <- gauge(descServing, float64(verdict.Serving(s)), s.Name)
		if perServer {
			collectServers(out, s)
		}
	}
}

func collectServers(out chan<- prometheus.Metric, s *api.Service) {
	seen := make(map[string]bool, len(s.Servers)) // a pool member that is not ready may have the name of a listed server
	for i := range s.Servers {
		d := &s.Servers[i]
		if seen[d.Name] || verdict.HasLeft(d) {
			continue
		}
		seen[d.Name] = true
		weight := 0.0
		if d.State == api.In {
			weight = float64(d.Weight)
		}
		up := verdict.HasOtherRole(d) || d.Health != health.Down.String() && !verdict.Failing(d) && (d.State != api.Out || d.Drain != nil)
		out <- gauge(descServerUp, boolValue(up), s.Name, d.Name)
		out <- gauge(descServerDrained, boolValue(d.Drain != nil), s.Name, d.Name)
		out <- gauge(descServerWeight, weight, s.Name, d.Name)
		out <- gauge(descServerNow, float64(d.Counts.Active), s.Name, d.Name, "active")
		out <- gauge(descServerNow, float64(d.Counts.Inactive), s.Name, d.Name, "inactive")
		out <- prometheus.MustNewConstMetric(descServerConns, prometheus.CounterValue, float64(d.Traffic.Connections), s.Name, d.Name)
		out <- prometheus.MustNewConstMetric(descServerBytes, prometheus.CounterValue, float64(d.Traffic.InBytes), s.Name, d.Name)
		if d.LastCheck != nil {
			out <- gauge(descServerLatency, d.LastCheck.Took, s.Name, d.Name)
		}
	}
}

func gauge(d *prometheus.Desc, value float64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func boolValue(on bool) float64 {
	if on {
		return 1
	}
	return 0
}
