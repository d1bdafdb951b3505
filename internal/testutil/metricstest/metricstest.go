// Package metricstest verifies that the tables of docs/metrics.md match the metrics that daemons register.
package metricstest

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

// Registry records the registered metrics, with or without samples.
type Registry struct {
	*prometheus.Registry
	rows  map[string]string // of the table, by name
	kinds map[string]string
}

// New returns an empty registry.
func New() *Registry {
	return &Registry{prometheus.NewRegistry(), make(map[string]string), make(map[string]string)}
}

var descPattern = regexp.MustCompile(`^Desc\{fqName: "(\w+)", help: (".*"), constLabels: \{.*\}, variableLabels: \{(.*)\}\}$`)

// Register implements [prometheus.Registerer].
func (r *Registry) Register(c prometheus.Collector) error {
	kind := ""
	switch c.(type) { // a gauge also has the methods of a counter
	case *prometheus.CounterVec:
		kind = "counter"
	case *prometheus.GaugeVec:
		kind = "gauge"
	case *prometheus.HistogramVec, prometheus.Histogram:
		kind = "histogram"
	}
	ch := make(chan *prometheus.Desc)
	go func() {
		c.Describe(ch)
		close(ch)
	}()
	for d := range ch {
		m := descPattern.FindStringSubmatch(d.String())
		if m == nil {
			return fmt.Errorf("unexpected format of a metric description: %s", d)
		}
		var help string
		if _, err := fmt.Sscanf(m[2], "%q", &help); err != nil {
			return err
		}
		labels := "–"
		if m[3] != "" {
			labels = "`" + strings.Join(strings.Split(m[3], ","), "`, `") + "`"
		}
		r.rows[m[1]], r.kinds[m[1]] = labels+" | "+help, kind
	}
	return r.Registry.Register(c)
}

// MustRegister implements [prometheus.Registerer].
func (r *Registry) MustRegister(list ...prometheus.Collector) {
	for _, c := range list {
		if err := r.Register(c); err != nil {
			panic(err)
		}
	}
}

// Table returns the table of all metrics with the prefix drover_, which excludes the ones of Go and the process.
func (r *Registry) Table(t *testing.T) string {
	t.Helper()
	families, err := r.Gather()
	if err != nil {
		t.Log(err) // metrics that cannot be collected here still have descriptions
	}
	for _, f := range families {
		r.kinds[f.GetName()] = strings.ToLower(dto.MetricType_name[int32(f.GetType())])
	}
	out := "| metric | type | labels | what it is |\n|---|---|---|---|\n"
	for _, name := range slices.Sorted(maps.Keys(r.rows)) {
		if !strings.HasPrefix(name, "drover_") {
			continue
		}
		kind := r.kinds[name]
		if kind == "" { // without samples, derive the type from the name
			switch {
			case strings.HasSuffix(name, "_total"):
				kind = "counter"
			case strings.HasSuffix(name, "_duration_seconds") && !strings.Contains(name, "_check_"):
				kind = "histogram"
			default:
				kind = "gauge"
			}
		}
		if (kind == "counter") != strings.HasSuffix(name, "_total") {
			t.Errorf("%s is a %s: the names of counters end with _total, and no others", name, kind)
		}
		out += fmt.Sprintf("| `%s` | %s | %s |\n", name, kind, r.rows[name])
	}
	return out
}

// Check compares the table with the one below a heading of a page, and updates the page with the flag -update.
func (r *Registry) Check(t *testing.T, path, heading string) {
	t.Helper()
	page := filetest.Read(t, path)
	_, rest, found := strings.Cut(page, "\n## "+heading+"\n")
	at := strings.Index(rest, "| metric |")
	if !found || at < 0 {
		t.Fatalf("%s has no table below %q", path, heading)
	}
	old := rest[at:]
	at += len(page) - len(rest)
	if end := strings.Index(old, "\n\n"); end >= 0 {
		old = old[:end+1]
	}
	want := r.Table(t)
	if old == want {
		return
	}
	if !*golden.Update {
		t.Errorf("%s: the table below %q is outdated; update it with go test -p 1 -run Metrics "+
			"./controller/server/siteview ./distributor/server -args -update", path, heading)
		for line := range strings.Lines(want) {
			if !strings.Contains(old, line) {
				t.Log("missing: ", line)
			}
		}
		for line := range strings.Lines(old) {
			if !strings.Contains(want, line) {
				t.Log("outdated: ", line)
			}
		}
		return
	}
	filetest.Write(t, path, page[:at]+want+page[at+len(old):])
}
