package siteview

import (
	"iter"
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
	checks   map[ipvs.DestKey]*healthcheck.LastCheck
}

// checkResults is [health.Engine.LastChecksOf].
type checkResults func(ipvs.Key, func(netip.Addr) bool) iter.Seq2[ipvs.DestKey, healthcheck.LastCheck]

func newServiceCursor(listing []ipvs.ServiceEntry, results checkResults) *serviceCursor {
	c := &serviceCursor{listed: make(map[ipvs.Key]*ipvs.ServiceEntry, len(listing)), results: results, table: make(tableCounters)}
	most := 0
	for i := range listing {
		c.listed[listing[i].Key], most = &listing[i], max(most, len(listing[i].Destinations))
	}
	c.counters.Servers, c.checks = make(map[string]*serverCounters, most), make(map[ipvs.DestKey]*healthcheck.LastCheck, most)
	return c
}

// load replaces the service. text is the text of its key. c may be nil.
func (c *serviceCursor) load(key ipvs.Key, text string, drains map[[2]string]directorstatus.DrainStatus) {
	if c == nil {
		return
	}
	clear(c.checks)
	for server, x := range c.results(key, nil) {
		c.checks[server] = &x
	}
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
	return c.checks[server]
}
