package siteview

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/cluster/lease"
)

// leaseLength is the metric for the duration of leases.
var leaseLength = prometheus.NewDesc("drover_director_lease_seconds",
	"Duration of the active director's lease, as known to this one; 0 if there is none.", []string{"group"}, nil)

// baseLease is the metric for the duration of leases without delays.
var baseLease = prometheus.NewDesc("drover_director_base_lease_seconds",
	"Duration of the lease that this director requests while no node is starved of CPU.", []string{"group"}, nil)

// leaseMetrics collects the lease durations of the groups.
type leaseMetrics struct {
	groups   []string
	election *lease.Keeper
}

func (l leaseMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- leaseLength
	out <- baseLease
}

func (l leaseMetrics) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, g := range l.groups {
		if st, err := l.election.Status(ctx, g); err == nil {
			out <- prometheus.MustNewConstMetric(leaseLength, prometheus.GaugeValue, st.Lease.Seconds(), g)
			out <- prometheus.MustNewConstMetric(baseLease, prometheus.GaugeValue, st.BaseLease.Seconds(), g)
		}
	}
}
