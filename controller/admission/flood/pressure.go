package flood

import (
	"cmp"
	"time"

	"github.com/drover-lb/drover/controller/admission"
)

const (
	// The table is examined more often the sooner a flood could fill it. assumedRate is the number of entries per second that a flood is
	// assumed to reach, unless it has exceeded it.
	minInterval, maxInterval = 100 * time.Millisecond, time.Second
	assumedRate              = 250_000
	// entriesPerFlow allows for the template of a persistent client.
	entriesPerFlow = 2
	// A rate of new flows is a surge if it exceeds surgeFactor times its average over baselineTime by minSurge per second.
	surgeFactor, minSurge = 4, 100
	baselineTime          = 10 * time.Minute
	// The first flows of a director that begins to get clients set its average.
	warmUp = 2 * time.Second
	// calmAfter is how long a state outlasts its condition, so that the waves in which entries expire do not end it.
	calmAfter = 15 * time.Second
	// Served clients can always add 1/assuredShare of their margin to the table, even if other programs have taken that margin.
	assuredShare = 8
)

// pressure follows the growth of the table. It is a pure state machine.
type pressure struct {
	rate, baseline float64       // new flows per second
	peak           float64       // the highest rate since the filter was last unneeded
	surgeSince     time.Time     // zero without a surge
	observed       time.Duration // since this director gets clients
	least          int64         // the fewest entries since new flows are limited; 0 without a limit

	// The last times at which the condition of each state held.
	surged, near, alarming, refusing time.Time
}

// addFlows records the number of flows that IPVS has scheduled in the period that ends now.
func (p *pressure) addFlows(n uint64, period time.Duration, now time.Time) {
	if period <= 0 {
		return
	}
	p.rate = float64(n) / period.Seconds()
	if p.observed < warmUp {
		p.baseline = max(p.baseline, p.rate)
	}
	p.observed += period
	if p.rate > surgeFactor*p.baseline+minSurge {
		p.surged, p.surgeSince = now, cmp.Or(p.surgeSince, now.Add(-period))
	} else if now.Sub(p.surged) >= calmAfter { // after a shorter pause, the flood's earlier sources would count as known clients
		p.surgeSince = time.Time{}
	}
	p.baseline += (p.rate - p.baseline) * min(float64(period)/float64(baselineTime), 1)
	if p.armed(now) {
		p.peak = max(p.peak, p.rate)
	} else {
		p.peak = p.rate
	}
}

// interval returns the time until the next examination.
func (p *pressure) interval(entries int64, c Capacity) time.Duration {
	untilFull := float64(c.Others-entries) / max(entriesPerFlow*p.peak, assumedRate)
	return min(max(time.Duration(untilFull/4*float64(time.Second)), minInterval), maxInterval)
}

// evaluate returns whose new flows are admitted until the next examination.
func (p *pressure) evaluate(entries int64, c Capacity, now time.Time) admission.Limit {
	growth := func(d time.Duration) int64 { return int64(entriesPerFlow * p.peak * d.Seconds()) }
	surging := !p.surgeSince.IsZero() && entries >= c.Others/3
	if surging || entries >= c.Others*3/4 {
		p.alarming = now
	}
	if surging || entries+growth(2*maxInterval) >= c.Others*2/3 {
		p.near = now
	}
	if entries+min(growth(minInterval), c.Others/8) < c.Others {
		p.least = 0
		return admission.AdmitAll
	}
	p.refusing, p.least = now, min(cmp.Or(p.least, entries), entries)
	if entries >= max(c.Served, p.least+(c.Served-c.Others)/assuredShare) {
		return admission.AdmitNone
	}
	return admission.AdmitServed
}

// armed reports whether the filter must be ready.
func (p *pressure) armed(now time.Time) bool { return now.Sub(p.near) < calmAfter }

// warns reports whether the table threatens the memory.
func (p *pressure) warns(now time.Time) bool { return now.Sub(p.alarming) < calmAfter }

// refuses reports whether new flows were refused recently.
func (p *pressure) refuses(now time.Time) bool { return now.Sub(p.refusing) < calmAfter }
