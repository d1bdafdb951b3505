package stats

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Gauge is a value that can increase and decrease.
type Gauge struct{ n atomic.Int64 }

// Set sets the value. It is cheap if the value is unchanged.
func (g *Gauge) Set(n int) {
	if g.n.Load() != int64(n) {
		g.n.Store(int64(n))
	}
}

// Usage is what the event loops hold at the moment, and how often they have dropped work.
type Usage struct {
	ClientConnections, ServerConnections int64
	Buffered                             int64 // bytes
	MirrorsDropped, Panics               uint64
}

// Usage adds up the usage of all loops.
func (s *Set) Usage() (u Usage) {
	for _, l := range s.loops {
		u.ClientConnections += l.ClientConnections.n.Load()
		u.ServerConnections += l.ServerConnections.n.Load()
		u.Buffered += l.Buffered.n.Load()
		u.MirrorsDropped += l.MirrorsDropped.n.Load()
		u.Panics += l.Panics.n.Load()
	}
	return u
}

var (
	descOpen     = desc("open_connections", "Open connections, by peer (client, server).", "peer")
	descBuffered = desc("buffered_bytes", "Memory in buffers for data that waits for a client or a real server.")
	descMirrors  = desc("mirrors_dropped_total", "Copies of requests that were not sent to their mirror pool, or not completely.")
	descPanics   = desc("panics_total", "Internal errors, each of which has closed a connection.")
)

func (s *Set) collectUsage(ch chan<- prometheus.Metric) {
	u := s.Usage()
	ch <- prometheus.MustNewConstMetric(descOpen, prometheus.GaugeValue, float64(u.ClientConnections), "client")
	ch <- prometheus.MustNewConstMetric(descOpen, prometheus.GaugeValue, float64(u.ServerConnections), "server")
	ch <- prometheus.MustNewConstMetric(descBuffered, prometheus.GaugeValue, float64(u.Buffered))
	ch <- prometheus.MustNewConstMetric(descMirrors, prometheus.CounterValue, float64(u.MirrorsDropped))
	ch <- prometheus.MustNewConstMetric(descPanics, prometheus.CounterValue, float64(u.Panics))
}
