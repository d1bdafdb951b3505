package server

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// certificateProblems returns the certificates that are not valid, expire soon, or could not be ordered.
func (s *site) certificateProblems(now time.Time) []problem.Problem {
	out := s.proxy.CertificateProblems(now)
	for _, p := range s.acme.Problems() {
		next := "retrying"
		if !p.Retry.IsZero() {
			next = "next attempt at " + p.Retry.UTC().Format(time.DateTime+" MST")
		}
		out = append(out, problem.OrderFailed.New(problem.Details{Subject: p.Name, Text: "failed to obtain a certificate for " + p.Name,
			Cause: p.Error + "; " + next, Fix: "remove the cause, and run drover certificates --retry"}))
	}
	for _, p := range cmp.Or(s.monitor.Report(), &access.Report{}).Problems {
		if p.Certificate != "" {
			out = append(out, problem.OfValidity(p.Notice).New(problem.Details{Severity: problem.Degraded, Subject: p.Certificate, Text: p.Text}))
		}
	}
	return out
}

// certificates is the collector for the metrics of certificates.
type certificates struct{ *proxy.Proxy }

var descExpiry = prometheus.NewDesc("drover_distributor_certificate_expiry_timestamp_seconds", "Expiry time of a certificate of an https listener as a Unix timestamp, by its first name.",
	[]string{"listener", "name"}, nil)

var descLifetime = prometheus.NewDesc("drover_distributor_certificate_lifetime_seconds",
	"Length of the validity period of a certificate of an https listener, by its first name.", []string{"listener", "name"}, nil)

// Describe implements [prometheus.Collector].
func (c certificates) Describe(ch chan<- *prometheus.Desc) {
	ch <- descExpiry
	ch <- descLifetime
}

// Collect implements [prometheus.Collector].
func (c certificates) Collect(ch chan<- prometheus.Metric) {
	type key struct{ listener, name string }
	first := map[key]proxy.CertificateStatus{} // a name can have both an RSA and an ECDSA certificate
	for _, x := range c.Certificates() {
		k := key{x.Listener, x.Names[0]}
		if other, ok := first[k]; !ok || x.Expires.Before(other.Expires) {
			first[k] = x
		}
	}
	for k, x := range first {
		ch <- prometheus.MustNewConstMetric(descExpiry, prometheus.GaugeValue, float64(x.Expires.Unix()), k.listener, k.name)
		ch <- prometheus.MustNewConstMetric(descLifetime, prometheus.GaugeValue, x.Expires.Sub(x.Begins).Seconds(), k.listener, k.name)
	}
}

func (s *site) certificateList() api.Certificates {
	out := api.Certificates{Served: append([]api.Certificate{}, s.reporter.status().Certificates...), Orders: []admin.Order{}}
	out.Orders = append(out.Orders, s.acme.Status()...)
	return out
}

// retryOrders repeats failed orders at once, and returns their names.
func (s *site) retryOrders(_ context.Context, q api.RetryOrders) (*api.Retried, error) {
	name := strings.ToLower(strings.TrimSuffix(q.Name, "."))
	if name != "" && !slices.ContainsFunc(s.acme.Status(), func(x admin.Order) bool { return x.Name == name }) {
		return nil, admin.Refuse(http.StatusNotFound, "this distributor orders no certificate for %q (drover certificates lists them)", q.Name)
	}
	names, err := s.acme.Retry(name, q.Force)
	out := api.Retried{Names: append([]string{}, names...)}
	if err != nil {
		out.Waiting = strings.Split(err.Error(), "\n")
	}
	return &out, nil
}

// accountTimeout limits all requests of replaceAccounts.
const accountTimeout = time.Minute

// replaceAccounts replaces the ACME accounts. It continues if the caller leaves, so that no account remains half replaced.
func (s *site) replaceAccounts(ctx context.Context, _ struct{}) (*api.ReplacedAccounts, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), accountTimeout)
	defer cancel()
	directories, err := s.acme.ReplaceAccounts(ctx)
	switch {
	case err != nil:
		return nil, admin.Refuse(http.StatusBadGateway, "%v", err)
	case len(directories) == 0:
		return nil, admin.Refuse(http.StatusNotFound, "this distributor orders no certificates with ACME")
	}
	return &api.ReplacedAccounts{Directories: directories}, nil
}
