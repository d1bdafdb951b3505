package clientwatch

import (
	"maps"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/controller/observe/handshake"
)

// maxCounters limits the services and real servers with metrics.
const maxCounters = 2000

// Results of connections, as indexes of resultNames.
const (
	resultCompleted = iota
	resultFailed
	resultUnanswered
	resultIgnored
)

var resultNames = [...]string{"completed", "failed", "unanswered", "ignored"}

// counterKey is a service by name, or a VIP without one; server is "" for the whole service.
type counterKey struct{ service, server string }

// counters count the sampled connections by result.
type counters map[counterKey][len(resultNames)]uint64

func (e *endpoint) label() string {
	if e.service == nil {
		return e.addr.Addr().String()
	}
	return e.service.Name
}

func (c counters) add(e *endpoint, server string, x *entry) {
	k := counterKey{e.label(), server}
	n, ok := c[k]
	if !ok && len(c) >= maxCounters {
		return
	}
	switch connect := x.stage == handshake.Connect; {
	case !connect && (x.ok || x.ignored):
		return
	case x.ok:
		n[resultCompleted]++
	case x.ignored:
		n[resultIgnored]++
	case connect:
		n[resultFailed]++
	default:
		n[resultUnanswered]++
	}
	c[k] = n
}

// prune removes the counters of everything that s lacks.
func (c counters) prune(s *spec.Spec) {
	if len(c) == 0 {
		return
	}
	kept := make(map[counterKey]bool, len(c))
	keep := func(k counterKey) {
		if _, ok := c[k]; ok {
			kept[k] = true
		}
	}
	for i := range s.VIPs {
		keep(counterKey{service: s.VIPs[i].Prefix.Addr().String()})
	}
	for i := range s.Services {
		svc := &s.Services[i]
		keep(counterKey{service: svc.Name})
		for j := range svc.RealServers {
			keep(counterKey{svc.Name, svc.RealServers[j].Name})
		}
	}
	maps.DeleteFunc(c, func(k counterKey, _ [len(resultNames)]uint64) bool { return !kept[k] })
}

var (
	descHandshakes = prometheus.NewDesc("drover_director_service_handshakes_total",
		"Sampled TCP connections to a service, or to a VIP without one, by result: completed; failed or unanswered (a request without a "+
			"reply), of clients that were served before; ignored (failures of other clients).", []string{"service", "result"}, nil)
	descServerHandshakes = prometheus.NewDesc("drover_director_server_handshakes_total",
		"Sampled TCP connections whose real server was looked up, by result (completed, failed, unanswered).",
		[]string{"service", "server", "result"}, nil)
	descEchoes = prometheus.NewDesc("drover_director_echoes",
		"Echoes of this director, by kind (gateway, first_hop, to_vip, from_vip, to_server, to_port) and state (ok, lost, unverified, "+
			"pending, closed, never_open).",
		[]string{"kind", "state"}, nil)
)

// Describe implements [prometheus.Collector].
func (m *Monitor) Describe(out chan<- *prometheus.Desc) {
	out <- descHandshakes
	out <- descServerHandshakes
	out <- descEchoes
}

// Collect implements [prometheus.Collector].
func (m *Monitor) Collect(out chan<- prometheus.Metric) {
	s := m.snapshot.Load()
	for k, counts := range s.counts {
		for result, n := range counts {
			if k.server == "" {
				out <- prometheus.MustNewConstMetric(descHandshakes, prometheus.CounterValue, float64(n), k.service, resultNames[result])
			} else if result != resultIgnored {
				out <- prometheus.MustNewConstMetric(descServerHandshakes, prometheus.CounterValue, float64(n),
					k.service, k.server, resultNames[result])
			}
		}
	}
	echoes := make(map[[2]string]float64)
	for _, r := range s.echoes {
		echoes[[2]string{string(r.Kind), string(echo.Lost)}] += 0
		echoes[[2]string{string(r.Kind), string(r.State)}]++
	}
	for labels, n := range echoes {
		out <- prometheus.MustNewConstMetric(descEchoes, prometheus.GaugeValue, n, labels[:]...)
	}
}
