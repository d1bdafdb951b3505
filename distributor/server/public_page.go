package server

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/api/web/trends"
	"github.com/drover-lb/drover/internal/admin"
)

// publicPage is the page for people without a password. Like the statistics of HAProxy, it has the names that the file gives, and numbers.
// It has no addresses, conditions, certificates, or messages, which could quote any of those.
type publicPage struct {
	status  func() api.Distributor
	traffic *traffic
	metrics prometheus.Gatherer
}

func (p publicPage) options() *web.Public {
	return &web.Public{
		Parts: []web.Part{
			{Name: "status", Get: func(context.Context) (any, error) { return routes.AdjustTimes(publicStatus(p.status())), nil }},
			{Name: "recent", Get: p.recent},
		},
		Metrics: routes.MetricsHandler(p),
	}
}

// publicName returns a name, unless it is derived from an address or from conditions: no written name has one of these characters.
func publicName(kind string, index int, name string) string {
	if strings.ContainsAny(name, ":=/") {
		return kind + " " + strconv.Itoa(index+1)
	}
	return name
}

// publicStatus copies the fields that it lists, so that a new one is not public by accident.
func publicStatus(d api.Distributor) api.Distributor {
	out := api.Distributor{Version: d.Version, Started: d.Started, Refused: d.Refused, Routes: []api.RouteTraffic{},
		Pools: []admin.BalanceStatus{}}
	for i, r := range d.Routes {
		out.Routes = append(out.Routes, api.RouteTraffic{Name: publicName("route", i, r.Name), Pool: r.Pool, Requests: r.Requests,
			Codes: r.Codes, P50: r.P50, P99: r.P99})
	}
	for i, l := range d.Listeners {
		out.Listeners = append(out.Listeners, api.Listener{Name: publicName("listener", i, l.Name), Protocol: l.Protocol,
			Connections: l.Connections})
	}
	for _, p := range d.Pools {
		pool := admin.BalanceStatus{Name: p.Name, Waiting: p.Waiting, Servers: []admin.BalanceServerStatus{}}
		for i := range p.Servers {
			s := &p.Servers[i]
			name := publicName("server", i, s.Name)
			pool.Servers = append(pool.Servers, admin.BalanceServerStatus{
				Name: name, Address: p.Name + "/" + name, State: s.State, Weight: s.Weight, Active: s.Active, Failures: s.Failures,
				Backup: s.Backup, Since: s.Since, Requests: s.Requests, Sent: s.Sent, Received: s.Received, OtherRole: s.OtherRole,
				Drained: s.Drained, Checked: s.Checked, CheckSeconds: s.CheckSeconds, ReportedDown: s.ReportedDown,
			})
		}
		out.Pools = append(out.Pools, pool)
	}
	return out
}

// subject is a route, a listener, a pool, or a server with its pool.
type subject struct{ kind, name, pool string }

// row returns the key of the subject in [recent].
func (s subject) row() string {
	if s.pool != "" {
		return s.kind + " " + s.name + " of " + s.pool
	}
	return s.kind + " " + s.name
}

// names returns the public name of each subject.
func (p publicPage) names() map[subject]string {
	d, out := p.status(), map[subject]string{}
	add := func(index int, s subject) { out[s] = publicName(s.kind, index, s.name) }
	for i := range d.Routes {
		add(i, subject{kind: "route", name: d.Routes[i].Name})
	}
	for i := range d.Listeners {
		add(i, subject{kind: "listener", name: d.Listeners[i].Name})
	}
	for i, pool := range d.Pools {
		add(i, subject{kind: "pool", name: pool.Name})
		for j := range pool.Servers {
			add(j, subject{"server", pool.Servers[j].Name, pool.Name})
		}
	}
	return out
}

func (p publicPage) recent(context.Context) (any, error) {
	all := p.traffic.latest.Load()
	out := recent{Seconds: all.Seconds, Until: all.Until, Rows: map[string][4]trends.Number{}}
	copyRow := func(from, to string) {
		if row, ok := all.Rows[from]; ok {
			out.Rows[to] = row
		}
	}
	copyRow("", "")
	for s, name := range p.names() {
		copyRow(s.row(), subject{s.kind, name, s.pool}.row())
	}
	return out, nil
}

// fixedLabels are the labels whose values come from the program, and not from the configuration.
var fixedLabels = []string{"code", "kind", "reason", "result", "severity", "state", "version", "way"}

// Gather implements [prometheus.Gatherer]. It omits the metrics with a label that has no public value, such as the name of a certificate.
func (p publicPage) Gather() ([]*dto.MetricFamily, error) {
	families, err := p.metrics.Gather()
	names := p.names()
	for _, f := range families {
		f.Metric = slices.DeleteFunc(f.Metric, func(m *dto.Metric) bool { return !publishLabels(m, names) })
	}
	return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 }), err
}

// publishLabels gives a metric labels with public names, and reports whether all have one.
func publishLabels(m *dto.Metric, names map[subject]string) bool {
	pool := ""
	m.Label = slices.Clone(m.Label)
	for i, l := range m.Label { // sorted by name, so the pool precedes the server
		s := subject{kind: l.GetName(), name: l.GetValue()}
		switch s.kind {
		case "pool":
			pool = s.name
		case "server":
			s.pool = pool
		}
		if name, ok := names[s]; ok {
			m.Label[i] = &dto.LabelPair{Name: l.Name, Value: &name}
		} else if !slices.Contains(fixedLabels, s.kind) {
			return false
		}
	}
	return true
}
