package server

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/api/web/trends"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/admin"
)

const (
	// serverErrors is the index of 5xx in [stats.Totals].
	serverErrors = 5
	// trafficSteps is the number of steps over which rates and latency are calculated: over a single one they would vary too much.
	trafficSteps = 3
)

// traffic calculates the recent requests, errors and latency of routes, pools and real servers for the distributor's page. One goroutine
// calls rows, any may call recent.
type traffic struct {
	proxy    *proxy.Proxy
	drained  func() []string // returns the names of the servers that the specification drains
	readings []reading       // the last trafficSteps+1 ones, oldest first
	latest   atomic.Pointer[recent]
}

// reading has the counters at a time by row: "route NAME", "pool NAME", "server NAME of POOL", and "" for all requests.
type reading struct {
	at   time.Time
	rows map[string]*counters
	// accepted has the connections by "listener NAME". Listeners have no charts.
	accepted map[string]uint64
}

type counters struct {
	times    stats.Times
	errors   uint64 // responses with 5xx
	failures uint64 // requests that a server failed, which may have been sent to another one
	down     float64
}

// recent has the latest rates and latency by row. Rows without requests are omitted. A listener only has its connections per second.
type recent struct {
	Seconds float64                     `json:"seconds"` // that they cover; 0 at the start
	Until   time.Time                   `json:"until,omitzero"`
	Rows    map[string][4]trends.Number `json:"rows"` // requests and errors per second, then the median and 99th percentile in seconds
}

func newTraffic(p *proxy.Proxy, drained func() []string) *traffic {
	t := &traffic{proxy: p, drained: drained}
	t.latest.Store(new(recent))
	return t
}

// recent returns the latest values for the page.
func (t *traffic) recent(context.Context) (any, error) { return t.latest.Load(), nil }

// charts describes the charts of a distributor's page.
func (t *traffic) charts() *web.Charts {
	return &web.Charts{
		Columns: []trends.Column{
			{Name: "Requests", Unit: "/s", Kind: trends.Gauge},
			{Name: "Errors", Unit: "/s", Kind: trends.Gauge},
			{Name: "p99", Unit: "s", Kind: trends.Peak},
			{Name: "Servers down", Kind: trends.Peak},
		},
		Rows: func(context.Context) (map[string]trends.Row, error) {
			return t.add(t.read()), nil
		},
	}
}

// countsAsDown reports whether the charts count a real server as down. A drained one may be stopped on purpose.
func countsAsDown(s *admin.BalanceServerStatus, drained []string) bool {
	unplanned := s.ReportedDown && !slices.Contains(drained, s.Name)
	return s.State == "down" || s.State == "failed" || unplanned
}

// read returns the current counters. Those of a pool include the requests that its servers failed.
func (t *traffic) read() reading {
	out := reading{at: time.Now(), rows: make(map[string]*counters), accepted: make(map[string]uint64)}
	all := new(counters)
	out.rows[""] = all
	totals := t.proxy.Stats().Read()
	for i := range totals.Routes {
		r := &totals.Routes[i]
		out.rows["route "+r.Name] = &counters{times: r.Times, errors: r.Classes[serverErrors], down: math.NaN()}
		all.times.Merge(&r.Times)
		all.errors += r.Classes[serverErrors]
	}
	for _, l := range totals.Listeners {
		out.accepted["listener "+l.Name] = l.Accepted
	}
	for i := range totals.Pools {
		p := &totals.Pools[i]
		out.rows["pool "+p.Name] = &counters{times: p.Times, errors: p.Classes[serverErrors]}
	}
	servers := t.proxy.Stats().Servers()
	down := make(map[string]bool) // by address: a server that is down in several pools counts once
	for _, p := range t.proxy.Pools() {
		pool := out.rows["pool "+p.Name]
		if pool == nil {
			continue // a reload has just added it
		}
		answered := make(map[string]*stats.Totals, len(p.Servers))
		for i := range servers[p.Name] {
			answered[servers[p.Name][i].Name] = &servers[p.Name][i]
		}
		for _, s := range p.Servers {
			c := &counters{failures: s.Failures}
			if r := answered[s.Name]; r != nil {
				c.times, c.errors = r.Times, r.Classes[serverErrors]
			}
			if countsAsDown(&s, t.drained()) {
				c.down, down[s.Address] = 1, true
			}
			pool.failures += c.failures
			pool.down += c.down
			out.rows["server "+s.Name+" of "+p.Name] = c
		}
	}
	all.down = float64(len(down))
	return out
}

// add returns the rows of the charts for a new reading, and stores those of the page's tables.
func (t *traffic) add(now reading) map[string]trends.Row {
	t.readings = append(t.readings, now)
	if len(t.readings) > trafficSteps+1 {
		t.readings = t.readings[1:]
	}
	before := t.readings[0]
	seconds := now.at.Sub(before.at).Seconds()
	latest := &recent{Seconds: seconds, Until: now.at, Rows: make(map[string][4]trends.Number)}
	rows := make(map[string]trends.Row, len(now.rows))
	for name, c := range now.rows {
		values := []float64{math.NaN(), math.NaN(), math.NaN(), c.down}
		rows[name] = trends.Row{Values: values}
		old := before.rows[name]
		if seconds == 0 || old == nil || c.times.Count < old.times.Count || c.errors < old.errors || c.failures < old.failures {
			continue // new, or new under this name
		}
		times := c.times.Since(&old.times)
		failures := c.failures - old.failures
		values[0] = float64(times.Count+failures) / seconds
		values[1] = float64(c.errors-old.errors+failures) / seconds
		median := math.NaN()
		if times.Count > 0 {
			median, values[2] = times.Quantile(0.5).Seconds(), times.Quantile(0.99).Seconds()
		}
		if values[0] > 0 {
			latest.Rows[name] = [4]trends.Number{trends.Number(values[0]), trends.Number(values[1]), trends.Number(median), trends.Number(values[2])}
		}
	}
	for name, n := range now.accepted {
		if old, known := before.accepted[name]; known && n > old {
			latest.Rows[name] = [4]trends.Number{trends.Number(float64(n-old) / seconds)}
		}
	}
	t.latest.Store(latest)
	return rows
}
