package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/kubernetes/internal/cluster"
	"github.com/drover-lb/drover/kubernetes/internal/config"
	"github.com/drover-lb/drover/kubernetes/internal/pod"
	"github.com/drover-lb/drover/kubernetes/internal/reconcile"
)

const (
	settingsInterval = 500 * time.Millisecond
	maxProbeBody     = 4 << 10
	namespacePath    = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
)

// runContainer runs one of the containers in a pod of the Helm chart.
func runContainer(ctx context.Context, name string, c *config.Config, log *slog.Logger) error {
	kubernetes, err := cluster.InPod(&config.Config{APIServers: c.APIServers}, version)
	if err != nil {
		return err
	}
	values, err := pod.MountedValues()
	if err != nil {
		return err
	}
	if namespace, err := os.ReadFile(namespacePath); err == nil { // a backup can be restored under another name
		values.Namespace = string(namespace)
	}
	switch name {
	case "prepare":
		return pod.Prepare(ctx, kubernetes, values)
	case "director":
		return pod.RunDirector(ctx, kubernetes, values, log)
	}
	monitor, err := pod.NewMonitor(kubernetes, values, log)
	if err != nil {
		return err
	}
	controller := &podController{kubernetes: kubernetes, log: log}
	node, _, _ := strings.Cut(os.Getenv("NODE_IPS"), ",")
	if err := serveHTTP(ctx, net.JoinHostPort(node, strconv.Itoa(values.Port)), newPodHandler(controller.state, monitor), log); err != nil {
		return err
	}
	go monitor.Run(ctx, func() string { return controller.state().Outage })
	return controller.run(ctx)
}

// podController maintains the source while its pod runs a director.
type podController struct {
	kubernetes *cluster.Client
	log        *slog.Logger
	loop       atomic.Pointer[reconcile.Loop] // nil in a spare pod
}

func (p *podController) state() reconcile.State {
	if loop := p.loop.Load(); loop != nil {
		return loop.State()
	}
	return reconcile.State{Stepped: time.Now()}
}

func (p *podController) run(ctx context.Context) error {
	for ; ctx.Err() == nil; wakeup.Sleep(ctx, settingsInterval) {
		if settings := pod.ControllerSettings(); settings != "" {
			if err := p.runWith(ctx, settings); err != nil {
				return err
			}
		}
	}
	return nil
}

// runWith runs a loop for as long as some settings are in force.
func (p *podController) runWith(ctx context.Context, settings string) error {
	c, err := pod.ParseSettings(settings)
	if err != nil {
		return err
	}
	c.Director = pod.SocketPath
	loop, err := newLoop((*config.Config)(c), p.kubernetes, p.log)
	if err != nil {
		return err
	}
	loop.Connect = pod.Connect
	p.loop.Store(loop)
	defer p.loop.Store(nil)
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for ctx.Err() == nil && pod.ControllerSettings() == settings {
			wakeup.Sleep(ctx, settingsInterval)
		}
	}()
	loop.Run(ctx)
	return nil
}

// newPodHandler also serves the probe and the metrics of the director, whose own addresses include the addresses of the Services.
func newPodHandler(state func() reconcile.State, monitor *pod.Monitor) http.Handler {
	socket := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", pod.SocketPath)
	}}
	proxy := &httputil.ReverseProxy{Transport: socket, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.Path = "http", "director", "/metrics"
	}}
	mux := newHandler(state, podMetrics(monitor.Summary)...)
	mux.HandleFunc("GET /director/metrics", func(w http.ResponseWriter, r *http.Request) {
		if monitor.Summary().Director {
			proxy.ServeHTTP(w, r)
		} else {
			w.Header().Set("Content-Type", "text/plain; version=0.0.4") // a spare has no metrics, but is not down
		}
	})
	mux.HandleFunc("GET "+pod.SummaryPath, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(monitor.Summary()) // the client has left
	})
	handleProbe(mux, "/pod/readyz", func(ctx context.Context) error {
		director := func(ctx context.Context) error { return probeDirector(ctx, socket) }
		return monitor.Ready(ctx, director, func() error {
			s := state()
			if errors.Is(s.Err, reconcile.ErrSettingsPending) { // a director that is down delays them
				s.Err = nil
			}
			return readiness(s)
		})
	})
	return mux
}

func podMetrics(summary func() pod.Summary) []prometheus.Collector {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "drover_kubernetes_" + name, Help: help}, value)
	}
	number := map[bool]float64{true: 1}
	return []prometheus.Collector{
		gauge("director", "Whether this pod runs a director.", func() float64 { return number[summary().Director] }),
		gauge("serving", "Whether a director is active, can program the Services, and has nodes for them.",
			func() float64 { return number[summary().Serving] }),
		gauge("redundant", "Whether the Services survive the loss of any one node.", func() float64 { return number[summary().Redundant] }),
		gauge("api_server", "Whether this pod can use the API server. Services only change while a director's pod can.",
			func() float64 { return number[!summary().NoAPIServer] }),
		gauge("problems", "Problems with the values of the chart or with this pod.", func() float64 { return float64(summary().Problems) }),
	}
}

// probeDirector returns why the director could not serve its VIPs.
func probeDirector(ctx context.Context, socket http.RoundTripper) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://director/readyz", nil)
	if err != nil {
		return err
	}
	resp, err := socket.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("the director does not respond: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxProbeBody))
	if resp.StatusCode != http.StatusOK {
		return errors.New(strings.TrimSpace(string(text)))
	}
	return err
}
