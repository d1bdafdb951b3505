package admission

import (
	"sync/atomic"

	"github.com/cilium/ebpf"
	"github.com/prometheus/client_golang/prometheus"
)

// reason is why a packet is dropped, and the index of its counter.
type reason uint32

const (
	listed reason = 1 + iota
	ban
	closed
	flood
)

// reasonLabels has the value of the metric's label for each reason.
var reasonLabels = [...]string{listed: "list", ban: "ban", closed: "closed_port", flood: "flood"}

var refusedDesc = prometheus.NewDesc("drover_refused_packets_total",
	"Packets of clients that this director has dropped on purpose.", []string{"reason"}, nil)

// counters counts the dropped packets of all filters. It is a [prometheus.Collector].
type counters struct {
	table atomic.Pointer[ebpf.Map] // nil before the first filter
}

// open returns the map for a program. It must not be called concurrently.
func (c *counters) open() (*ebpf.Map, error) {
	if m := c.table.Load(); m != nil {
		return m, nil
	}
	m, err := ebpf.NewMap(&ebpf.MapSpec{Name: "drover_refused", Type: ebpf.PerCPUArray, KeySize: 4, ValueSize: 8,
		MaxEntries: uint32(len(reasonLabels))})
	if err != nil {
		return nil, explainMap(err)
	}
	c.table.Store(m)
	return m, nil
}

// read returns the number of packets that this process has dropped for a reason.
func (c *counters) read(why reason) (sum uint64) {
	var byCPU []uint64
	if m := c.table.Load(); m != nil {
		_ = m.Lookup(uint32(why), &byCPU) // every index exists
	}
	for _, n := range byCPU {
		sum += n
	}
	return sum
}

// Describe implements [prometheus.Collector].
func (c *counters) Describe(out chan<- *prometheus.Desc) { out <- refusedDesc }

// Collect implements [prometheus.Collector].
func (c *counters) Collect(out chan<- prometheus.Metric) {
	for why := listed; why <= flood; why++ {
		out <- prometheus.MustNewConstMetric(refusedDesc, prometheus.CounterValue, float64(c.read(why)), reasonLabels[why])
	}
}
