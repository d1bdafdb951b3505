package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/kubernetes/internal/cluster"
	"github.com/drover-lb/drover/kubernetes/internal/config"
	"github.com/drover-lb/drover/kubernetes/internal/pod"
)

const (
	declareInterval = time.Second
	maxProbeBody    = 4 << 10
)

// runContainer runs one of the containers in a pod of the Helm chart.
func runContainer(ctx context.Context, name string, c *config.Config, log *slog.Logger) error {
	kubernetes, err := cluster.InPod(c, version)
	if err != nil {
		return err
	}
	if name != "prepare" {
		director, err := pod.NewDirector(c.Director)
		if err != nil {
			return err
		}
		if name == "director" {
			return pod.RunDirector(ctx, kubernetes, director, log)
		}
		return runController(ctx, c, kubernetes, director, log)
	}
	var reserved []netip.Prefix
	for _, r := range c.Ranges {
		if !r.AutoAssign {
			reserved = append(reserved, r.Addresses...)
		}
	}
	return pod.Prepare(ctx, kubernetes, reserved)
}

// runController declares the source and maintains it. It also serves the probe and the metrics of the director, whose own addresses
// include the addresses of the Services.
func runController(ctx context.Context, c *config.Config, kubernetes *cluster.Client, director *pod.Director, log *slog.Logger) error {
	loop, err := newLoop(c, kubernetes, log)
	if err != nil {
		return err
	}
	var undeclared atomic.Pointer[error]
	undeclared.Store(new(errors.New("starting")))
	socket := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", c.Director)
	}}
	mux := newHandler(loop.State)
	mux.Handle("GET /director/metrics", &httputil.ReverseProxy{Transport: socket, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.Path = "http", "director", "/metrics"
	}})
	handleProbe(mux, "/pod/readyz", func(ctx context.Context) error {
		return director.Ready(ctx, func(ctx context.Context) error {
			return cmp.Or(*undeclared.Load(), probeDirector(ctx, socket), readiness(loop.State()))
		})
	})
	_, port, _ := net.SplitHostPort(c.Listen) // the file is valid
	node, _, _ := strings.Cut(os.Getenv("NODE_IPS"), ",")
	if err := serveHTTP(ctx, net.JoinHostPort(node, port), mux, log); err != nil {
		return err
	}
	for ctx.Err() == nil {
		err := director.Declare(ctx, c.Source)
		if before := *undeclared.Swap(&err); err == nil {
			break
		} else if err.Error() != before.Error() {
			log.Warn("failed to declare the source; retrying", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(declareInterval):
		}
	}
	loop.Run(ctx)
	return nil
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
