package counters

import (
	"math"
	"time"

	"github.com/drover-lb/drover/internal/host/boottime"
)

const (
	// Like the kernel (net/netfilter/ipvs/ip_vs_est.c), a rate moves a quarter of the way to the current one every 2 s.
	rateInterval = 2 * time.Second
	rateKept     = 0.75
	// ratesValid is how long rates are used without an update. Without a director, no packet takes the shortcut.
	ratesValid = 30 * time.Second
)

// estimator has the sums of each index at the last estimate.
type estimator struct {
	at   time.Duration
	sums []struct{ packets, bytes uint64 }
}

// EstimateRates updates the rates if they are due. Only one goroutine of a director may call it.
func (c *Counters) EstimateRates() {
	now, last := boottime.Now(), &c.estimator
	elapsed := now - last.at
	if elapsed < rateInterval {
		return
	}
	first := last.sums == nil
	if first {
		last.sums = make([]struct{ packets, bytes uint64 }, Capacity)
	}
	kept := math.Pow(rateKept, float64(elapsed)/float64(rateInterval))
	average := func(rate, increase uint64) uint64 {
		next := kept*float64(rate) + (1-kept)*float64(increase)/elapsed.Seconds()
		if increase == 0 {
			return uint64(next) // rounded down, so that it reaches 0
		}
		return uint64(math.Round(next))
	}
	for i := 1; i < c.used(); i++ {
		e, before := &c.dir.entries[i], &last.sums[i]
		packets, bytes := c.sum(uint16(i))
		if !first {
			e.pps.Store(average(e.pps.Load(), packets-before.packets))
			e.bps.Store(average(e.bps.Load(), bytes-before.bytes))
		}
		before.packets, before.bytes = packets, bytes
	}
	last.at = now
	c.dir.estimated.Store(int64(now))
}
