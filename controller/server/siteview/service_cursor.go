package siteview

import (
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/ipvs"
)

// serviceCursor has the counters and check results of this director for one service at a time. For all services of a large table at once,
// they would need several times the memory of the listing.
type serviceCursor struct {
	listed  map[ipvs.Key]*ipvs.ServiceEntry
	results checkResults

	// Of the loaded service.
	table    tableCounters // empty if the kernel lacks it
	counters serviceCounters
	servers  []serverCounters
	checks   map[ipvs.DestKey]healthcheck.LastCheck
}

// checkResults is [health.Engine.LastChecksOf].
type checkResults func(ipvs.Key, func(netip.Addr) bool) iter.Seq2[ipvs.DestKey, healthcheck.LastCheck]

func newServiceCursor(listing []ipvs.ServiceEntry, results checkResults) *serviceCursor {
	c := &serviceCursor{listed: make(map[ipvs.Key]*ipvs.ServiceEntry, len(listing)), results: results, table: make(tableCounters),
		counters: serviceCounters{Servers: make(map[string]*serverCounters)}, checks: make(map[ipvs.DestKey]healthcheck.LastCheck)}
	for i := range listing {
		c.listed[listing[i].Key] = &listing[i]
	}
	return c
}

// load replaces the service. text is the text of its key. c may be nil.
func (c *serviceCursor) load(key ipvs.Key, text string, drains map[[2]string]directorstatus.DrainStatus) {
	if c == nil {
		return
	}
	clear(c.checks)
	maps.Insert(c.checks, c.results(key, nil))
	clear(c.table)
	if e := c.listed[key]; e != nil {
		c.servers = slices.Grow(c.servers[:0], len(e.Destinations))[:len(e.Destinations)]
		c.counters.fill(e, text, c.servers, drains)
		c.table[text] = &c.counters
	}
}

// lastCheck returns the latest result for a real server of the loaded service; nil if there is none. c may be nil.
func (c *serviceCursor) lastCheck(server ipvs.DestKey) *healthcheck.LastCheck {
	if c == nil {
		return nil
	}
	if x, ok := c.checks[server]; ok {
		return new(x)
	}
	return nil
}
