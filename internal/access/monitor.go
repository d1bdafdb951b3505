package access

import (
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Monitor has the audit trail of a daemon, and the state of the files of its TLS listener. It is a [prometheus.Collector].
type Monitor struct {
	// OnProblem receives new problems in the files instead of the log, unless it is nil. It must be set before the first report.
	OnProblem func(Problem)

	log      *slog.Logger
	requests *prometheus.CounterVec
	expiry   *prometheus.Desc
	repeats  repeats
	report   atomic.Pointer[Report]
}

// NewMonitor returns the monitor of a daemon, such as "director".
func NewMonitor(daemon string, log *slog.Logger) *Monitor {
	prefix := "drover_" + daemon + "_api_"
	m := &Monitor{
		log: log, repeats: repeats{log: log, open: make(map[series]*tally)},
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: prefix + "audited_requests_total",
			Help: "Requests in the audit trail, by action (change, preview, read_specification, query) and result (ok, unauthenticated, " +
				"forbidden, rejected, failed)."}, []string{"action", "result"}),
		expiry: prometheus.NewDesc(prefix+"certificate_expiry_timestamp_seconds",
			"Expiry time of the certificate of the API and the page as a Unix timestamp, by its first name.", []string{"name"}, nil),
	}
	for _, action := range []Action{Query, Change, Preview, ReadSpec} { // otherwise the first failure would not show as an increase
		m.requests.WithLabelValues(string(action), resultUnauthenticated)
		m.requests.WithLabelValues(string(action), resultForbidden)
	}
	return m
}

// Report returns the state of the files of the TLS listener; nil if there is none.
func (m *Monitor) Report() *Report { return m.report.Load() }

// SetReport sets the result of [Monitor.Report], and logs new problems.
func (m *Monitor) SetReport(r *Report) {
	old := m.report.Swap(r)
	if r == nil {
		return
	}
	for _, p := range r.Problems {
		switch {
		case old != nil && slices.Contains(old.Problems, p):
		case m.OnProblem != nil && p.Certificate == "": // the verdict has the events of certificates
			m.OnProblem(p)
		case p.Notice:
			m.log.Warn("configuration warning", "warning", p.Text)
		default:
			m.log.Error("failed to load the TLS files", "error", p.Text)
		}
	}
	if old != nil && old.UsersDigest != r.UsersDigest {
		m.log.Info("file reloaded", "path", r.Users)
	}
}

// Flush logs the summaries of repeated requests that are not due yet. Call it before the daemon exits.
func (m *Monitor) Flush() { m.repeats.flush() }

// Describe implements [prometheus.Collector].
func (m *Monitor) Describe(out chan<- *prometheus.Desc) {
	m.requests.Describe(out)
	out <- m.expiry
}

// Collect implements [prometheus.Collector].
func (m *Monitor) Collect(out chan<- prometheus.Metric) {
	m.requests.Collect(out)
	if r := m.Report(); r != nil && !r.Expires.IsZero() {
		out <- prometheus.MustNewConstMetric(m.expiry, prometheus.GaugeValue, float64(r.Expires.Unix()), r.Name)
	}
}
