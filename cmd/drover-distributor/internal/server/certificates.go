package server

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/distributor/acme"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/gossip"
)

// expiry holds the current warnings about certificates that have expired, will expire soon, or could not be issued, and about files.
type expiry struct{ warnings []string }

// log logs each warning once. Warnings about the remaining time change every day.
func (e *expiry) log(log *slog.Logger, list []proxy.CertificateStatus, problems []acme.Problem, files []string) {
	var now []string
	add := func(text string) {
		if text == "" || slices.Contains(now, text) || len(now) == gossip.MaxOut {
			return
		}
		now = append(now, text)
		if !slices.Contains(e.warnings, text) {
			log.Warn("certificate warning", "warning", text)
		}
	}
	for _, text := range files {
		add(text)
	}
	for i := range list {
		add(list[i].Warning(time.Now()))
	}
	for _, p := range problems {
		next := "retrying"
		if !p.Retry.IsZero() {
			next = "next attempt at " + p.Retry.UTC().Format(time.DateTime+" MST")
		}
		add(fmt.Sprintf("failed to obtain a certificate for %s: %s; %s", p.Name, p.Error, next))
	}
	e.warnings = now
}

// certificates is the collector for the expiry metric.
type certificates struct{ *proxy.Proxy }

var descExpiry = prometheus.NewDesc("drover_distributor_certificate_expiry_timestamp_seconds", "Expiry time of a certificate of an https listener as a Unix timestamp, by its first name.",
	[]string{"listener", "name"}, nil)

// Describe implements [prometheus.Collector].
func (c certificates) Describe(ch chan<- *prometheus.Desc) { ch <- descExpiry }

// Collect implements [prometheus.Collector].
func (c certificates) Collect(ch chan<- prometheus.Metric) {
	type key struct{ listener, name string }
	first := map[key]time.Time{} // a name can have both an RSA and an ECDSA certificate
	for _, x := range c.Certificates() {
		k := key{x.Listener, x.Names[0]}
		if at, ok := first[k]; !ok || x.Expires.Before(at) {
			first[k] = x.Expires
		}
	}
	for k, at := range first {
		ch <- prometheus.MustNewConstMetric(descExpiry, prometheus.GaugeValue, float64(at.Unix()), k.listener, k.name)
	}
}

func (s *site) certificateList() api.Certificates {
	out := api.Certificates{Served: append([]api.Certificate{}, s.reporter.status().Certificates...), Orders: []api.Order{}}
	for _, x := range s.acme.Status() {
		out.Orders = append(out.Orders, api.Order(x))
	}
	return out
}

// retryOrders repeats failed orders at once, and returns their names.
func (s *site) retryOrders(_ context.Context, q api.RetryOrders) (*api.Retried, error) {
	name := strings.ToLower(strings.TrimSuffix(q.Name, "."))
	if name != "" && !slices.ContainsFunc(s.acme.Status(), func(x acme.Status) bool { return x.Name == name }) {
		return nil, admin.Refuse(http.StatusNotFound, "this distributor orders no certificate for %q (drover certificates lists them)", q.Name)
	}
	names, err := s.acme.Retry(name, q.Force)
	out := api.Retried{Names: append([]string{}, names...)}
	if err != nil {
		out.Waiting = strings.Split(err.Error(), "\n")
	}
	return &out, nil
}
