package exposition

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/drover-lb/drover/internal/testutil/metricstest"
)

func minute() time.Duration { return time.Minute }

func scrape(h http.Handler) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/metrics", nil)
	r.Header.Set("Accept-Encoding", "gzip; q=0")
	h.ServeHTTP(w, r)
	return w
}

func TestOddNamesAsInARegistry(t *testing.T) {
	values := map[string]float64{`a"b`: 1, `c\`: 1 << 60, "d\ne": 1e-7, `\n`: math.Inf(1), "größe\t{x=1},#": 1234567, "": 0}
	for i := range 2 * blockSize {
		values[fmt.Sprint(i)] = float64(i)
	}
	f := &Family{Name: "odd_total", Help: "With \"quotes\", \\ and\na second line."}
	vec := prometheus.NewCounterVec(prometheus.CounterOpts{Name: f.Name, Help: f.Help}, []string{"service", "server"})
	for name, v := range values {
		vec.WithLabelValues(name, name).Add(v)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(vec)
	h := Handler(prometheus.NewRegistry(), func(_ context.Context, s *Set) {
		for name, v := range values {
			s.Add(f, Label("server", name).And(Label("service", name)), v)
		}
	}, minute)
	lines := func(h http.Handler) []string { return slices.Sorted(strings.Lines(scrape(h).Body.String())) }
	if got, want := lines(h), lines(promhttp.HandlerFor(registry, promhttp.HandlerOpts{})); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
	parsed := metricstest.Parse(t, h)[0]
	if parsed.GetHelp() != f.Help || len(parsed.Metric) != len(values) {
		t.Errorf("help %q, %d series", parsed.GetHelp(), len(parsed.Metric))
	}
	for _, m := range parsed.Metric {
		if v, ok := values[m.Label[0].GetValue()]; !ok || v != m.Counter.GetValue() {
			t.Errorf("unexpected series %v", m)
		}
	}
}

func TestScrapesThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		h := Handler(prometheus.NewRegistry(), func(context.Context, *Set) { <-release }, minute)
		for _, want := range append(slices.Repeat([]string{"within 1m"}, maxScrapes), "in progress") {
			if w := scrape(h); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), want) {
				t.Errorf("%d %s, want %q", w.Code, w.Body, want)
			}
		}
		close(release)
		synctest.Wait()
		if w := scrape(h); w.Code != http.StatusOK {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}
