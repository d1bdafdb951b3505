package siteview

import (
	"context"
	"maps"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/exposition"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/admin"
)

var (
	descVerdict = directFamily("verdict",
		"Verdict of this director on the site, as the exit status of drover status --check: 0 healthy, 1 degraded, 2 critical, 3 unknown.")
	descProblems = directFamily("problems", "Current problems that affect the verdict, by code and severity (degraded, critical).", "code",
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

// collectVerdict adds the verdict, and the health and traffic of services and real servers.
func (s *Reader) collectVerdict(ctx context.Context, list lister, out *exposition.Set) {
	site, _, err := s.survey(ctx, list, &healthMetrics{out: out, perServer: !s.director.Specification.Own().HTTP.NoServerMetrics})
	if err != nil {
		v := verdict.Unavailable(err)
		out.Add(descVerdict, "", float64(v.Code()))
		return
	}
	v := verdict.Of(site)
	out.Add(descVerdict, "", float64(v.Code()))
	problems := make(map[exposition.Labels]float64)
	for kind, n := range verdict.CountProblems(&v) {
		problems[exposition.Label("code", kind[0]).And(exposition.Label("severity", kind[1]))] = n
	}
	for _, labels := range slices.Sorted(maps.Keys(problems)) {
		out.Add(descProblems, labels, problems[labels])
	}
}

// healthMetrics is the [ServiceObserver] of a scrape.
type healthMetrics struct {
	out       *exposition.Set
	perServer bool
	services  int
}

func (m *healthMetrics) Add(s *api.Service) {
	m.services++
	if m.services > maxServiceMetrics {
		return
	}
	service := exposition.Label("service", s.Name)
	m.out.Add(descServiceUp, service, boolValue(verdict.Serves(s)))
	m.out.Add(descServing, service, float64(s.Count(api.Serving)))
	if m.perServer {
		collectServers(m.out, service, s)
	}
}

func (*healthMetrics) End([]string) {}

func collectServers(out *exposition.Set, service exposition.Labels, s *api.Service) {
	seen := make(map[string]bool, len(s.Servers)) // a pool member that is not ready may have the name of a listed server
	for i := range s.Servers {
		d := &s.Servers[i]
		if seen[d.Name] || d.HasLeft() {
			continue
		}
		seen[d.Name] = true
		weight := 0.0
		if d.State == admin.In {
			weight = float64(d.Weight)
		}
		server := exposition.Label("server", d.Name).And(service)
		out.Add(descServerUp, server, boolValue(isUp(d)))
		out.Add(descServerDrained, server, boolValue(d.Drain != nil))
		out.Add(descServerWeight, server, weight)
		out.Add(descServerNow, server.And(stateActive), float64(d.Counts.Active))
		out.Add(descServerNow, server.And(stateInactive), float64(d.Counts.Inactive))
		out.Add(descServerConns, server, float64(d.Traffic.Connections))
		out.Add(descServerBytes, server, float64(d.Traffic.InBytes))
		if d.LastCheck != nil {
			out.Add(descServerLatency, server, d.LastCheck.Took)
		}
	}
}

// isUp returns the value of [descServerUp]. Unlike the condition, it also shows the failed checks of a drained server, and those on trial.
func isUp(d *api.Server) bool {
	if d.Has(api.ReasonOtherRole) {
		return true
	}
	return d.Health != health.Down.String() && !d.Failing() && !d.Condition.Faulty()
}

func boolValue(on bool) float64 {
	if on {
		return 1
	}
	return 0
}
