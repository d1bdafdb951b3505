package server

import (
	"context"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/directreturn"
)

// useAgent connects the proxy to the agent of this host, if a pool needs it. The path of the file identifies the distributor.
func (s *site) useAgent(ctx context.Context) {
	name, err := filepath.Abs(s.Config)
	if err != nil {
		name = s.Config
	}
	s.proxy.UseAgent(ctx, filepath.Join(filepath.Dir(api.AgentSocket), directreturn.SocketName), name)
}

func (x *reporter) directReturns() (out []api.DirectReturn) {
	for _, d := range x.proxy.DirectReturns() {
		out = append(out, api.DirectReturn(d))
	}
	return out
}

// directReturns is the collector for the pools with return: direct.
type directReturns struct{ proxy *proxy.Proxy }

var (
	descDirectOpen    = describe("direct_return_open", "Open connections of a pool whose replies bypass the distributor.", "pool")
	descDirectSpliced = describe("direct_return_total", "Connections of a pool that were spliced for direct return.", "pool")
	descDirectRelayed = describe("direct_return_relayed_total",
		"Connections of a pool with direct return that were relayed instead, by reason.", "pool", "reason")
)

// Describe implements [prometheus.Collector].
func (directReturns) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descDirectOpen, descDirectSpliced, descDirectRelayed} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (c directReturns) Collect(ch chan<- prometheus.Metric) {
	for _, d := range c.proxy.DirectReturns() {
		ch <- prometheus.MustNewConstMetric(descDirectOpen, prometheus.GaugeValue, float64(d.Open), d.Pool)
		ch <- prometheus.MustNewConstMetric(descDirectSpliced, prometheus.CounterValue, float64(d.Direct), d.Pool)
		for why, n := range d.Relayed {
			ch <- prometheus.MustNewConstMetric(descDirectRelayed, prometheus.CounterValue, float64(n), d.Pool, why)
		}
	}
}
