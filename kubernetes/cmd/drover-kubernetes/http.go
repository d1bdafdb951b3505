package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/drover-lb/drover/kubernetes/internal/reconcile"
)

const (
	httpTimeout = 10 * time.Second
	// stuckAfter is longer than a step of the loop takes if each of its calls times out.
	stuckAfter = 10 * time.Minute
)

// serveHTTP serves in the background, until ctx ends.
func serveHTTP(ctx context.Context, address string, h http.Handler, log *slog.Logger) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: h, ReadTimeout: httpTimeout, WriteTimeout: httpTimeout}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			log.Error("metrics and probes are no longer served", "error", err)
		}
	}()
	return nil
}

// newHandler returns the metrics and probes of a loop.
func newHandler(state func() reconcile.State, more ...prometheus.Collector) *http.ServeMux {
	mux := http.NewServeMux()
	handleProbe(mux, "/healthz", func(context.Context) error {
		if s := state(); !s.Stepped.IsZero() && time.Since(s.Stepped) > stuckAfter {
			return errors.New("the reconcile loop does not respond")
		}
		return nil
	})
	handleProbe(mux, "/readyz", func(context.Context) error { return readiness(state()) })
	registry := newMetrics(state)
	registry.MustRegister(more...)
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return mux
}

func handleProbe(mux *http.ServeMux, path string, problem func(context.Context) error) {
	mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), httpTimeout)
		defer cancel()
		if err := problem(ctx); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
}

func readiness(s reconcile.State) error {
	if s.Stepped.IsZero() {
		return errors.New("starting")
	}
	return s.Err
}

func newMetrics(state func() reconcile.State) *prometheus.Registry {
	registry := prometheus.NewRegistry()
	options := func(name, help string, labels prometheus.Labels) prometheus.Opts {
		return prometheus.Opts{Name: "drover_kubernetes_" + name, Help: help, ConstLabels: labels}
	}
	gauge := func(o prometheus.Opts, value func(reconcile.State) int) {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts(o), func() float64 { return float64(value(state())) }))
	}
	counter := func(o prometheus.Opts, value func(reconcile.State) uint64) {
		registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts(o), func() float64 { return float64(value(state())) }))
	}
	number := map[bool]int{true: 1}
	gauge(options("active", "Whether this copy maintains the source.", nil), func(s reconcile.State) int { return number[s.Active] })
	gauge(options("ready", "Whether /readyz succeeds.", nil), func(s reconcile.State) int { return number[readiness(s) == nil] })
	for name, count := range map[string]func(reconcile.State) int{
		"pending":     func(s reconcile.State) int { return s.Pending },
		"unavailable": func(s reconcile.State) int { return s.Unavailable },
		"served":      func(s reconcile.State) int { return s.Served },
	} {
		gauge(options("services", "Services by state; 0 on a standby.", prometheus.Labels{"state": name}),
			func(s reconcile.State) int { return number[s.Active] * count(s) })
	}
	counter(options("passes_total", "Comparisons of the cluster with the source.", nil), func(s reconcile.State) uint64 { return s.Passes })
	counter(options("failed_passes_total", "Comparisons that failed.", nil), func(s reconcile.State) uint64 { return s.FailedPasses })
	return registry
}
