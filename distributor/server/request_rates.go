package server

import (
	"math"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/admin"
)

// rateTime is the period over which a rate is measured. It limits how often rates change, because each announcement goes to all nodes of
// the cluster.
const rateTime = 5 * time.Second

// rates measures the requests per second of each pool.
type rates struct {
	since time.Time
	count map[string]uint64
	last  map[string]float64 // replaced, never modified

	times   map[string]stats.Times
	latency map[string][2]float64 // p50 and p99 in seconds, for the same period as last
	errors  map[string]uint64     // responses with the status 5xx so far
	failing map[string]bool       // at least half of the requests of that period had one
}

// at returns the current rates. It calls read only if rateTime has passed. Pools without requests are omitted.
func (r *rates) at(now time.Time, read func() []stats.Totals) map[string]float64 {
	took := now.Sub(r.since)
	if took < rateTime {
		return r.last
	}
	count := map[string]uint64{}
	var out map[string]float64
	before, errorsBefore := r.times, r.errors
	r.errors, r.failing = map[string]uint64{}, map[string]bool{}
	r.times, r.latency = map[string]stats.Times{}, map[string][2]float64{}
	for _, p := range read() {
		count[p.Name], r.times[p.Name] = p.Times.Count, p.Times
		r.errors[p.Name] = p.Classes[5]
		was, known := r.count[p.Name]
		if !known || p.Times.Count <= was || len(out) == gossip.MaxRates {
			continue
		}
		if out == nil {
			out = map[string]float64{}
		}
		out[p.Name] = twoDigits(float64(p.Times.Count-was) / took.Seconds())
		r.failing[p.Name] = 2*p.Classes[5] >= 2*errorsBefore[p.Name]+p.Times.Count-was
		recent := p.Times.Since(new(before[p.Name]))
		if p50, p99 := recent.Quantile(0.5).Seconds(), recent.Quantile(0.99).Seconds(); p50 > 0 {
			r.latency[p.Name] = [2]float64{twoDigits(p50), twoDigits(p99)}
		}
	}
	r.since, r.count, r.last = now, count, out
	return out
}

// twoDigits rounds f, which must be above 0, to two significant digits, so that small variations cause no announcement.
func twoDigits(f float64) float64 {
	unit := math.Pow(10, math.Floor(math.Log10(f))-1)
	if unit < 1 {
		return math.Round(f/unit) / math.Round(1/unit) // gives the shortest decimal representation
	}
	return math.Round(f/unit) * unit
}

// poolStates summarises the pools for the directors.
func poolStates(pools []admin.BalanceStatus, recent *rates, unused []string) (out []gossip.PoolState) {
	for _, p := range pools {
		x := verdict.PoolState(&p)
		x.Unused = slices.Contains(unused, p.Name)
		x.P50, x.P99 = recent.latency[p.Name][0], recent.latency[p.Name][1]
		x.Failing = recent.failing[p.Name]
		out = append(out, x)
	}
	slices.SortStableFunc(out, func(a, b gossip.PoolState) int { return min(a.Serving, 1) - min(b.Serving, 1) })
	return out[:min(len(out), gossip.MaxRates)]
}
