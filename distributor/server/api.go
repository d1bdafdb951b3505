package server

import (
	"context"
	"errors"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/internal/admin"
)

var (
	errStopping  = admin.Refuse(http.StatusServiceUnavailable, "the distributor is stopping")
	errUpgrading = admin.Refuse(http.StatusServiceUnavailable, "the distributor is being replaced: try again in a few seconds")
)

// newMetrics returns all metrics of the distributor.
func (s *site) newMetrics() prometheus.Gatherer {
	reg := prometheus.NewRegistry()
	register(reg, s.reporter, s.lines, s.LogDropped)
	reg.MustRegister(s.monitor)
	return reg
}

// handler serves the API on the distributor's socket.
func (s *site) handler(metrics prometheus.Gatherer) http.Handler {
	return s.table().ForSocket(routes.Socket{Metrics: metrics, Alive: s.proxy.Ping, Ready: s.ready, Monitor: s.monitor})
}

// ready returns why the distributor cannot serve. The state of the pools does not count, because all distributors would share it.
func (s *site) ready(ctx context.Context) error {
	switch {
	case s.exclusive.ctx.Err() != nil:
		return errStopping
	case len(s.reporter.view.Load().file.Listeners) == 0:
		return errors.New("the distributor has received no listeners from the cluster")
	}
	return s.proxy.Ping(ctx)
}

// Verdict returns whether this distributor serves its clients.
func (s *site) Verdict(context.Context) (*admin.Verdict, error) {
	return new(verdict.OfDistributor(new(s.reporter.status()))), nil
}

// awaitEvents is like [routes.EventLog.After], but does not delay the end of the process.
func (s *site) awaitEvents(ctx context.Context, seq uint64) []admin.Event {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.exclusive.ctx, cancel)()
	return s.events.After(ctx, seq)
}
