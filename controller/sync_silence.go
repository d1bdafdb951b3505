package controller

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

// syncProbeInterval separates the heartbeats of a holder. Without them, idle connections would look like a blocked network.
const syncProbeInterval = 2 * time.Second

// syncSilence measures for how long no sync datagram has arrived.
type syncSilence struct {
	probing   atomic.Bool  // the last probe had no error
	intervals atomic.Int64 // without a datagram; a stall of this process counts as one
}

// followSyncSilence sends heartbeats and receives at most one datagram in each interval, until ctx ends.
func (c *Controller) followSyncSilence(ctx context.Context) {
	for c.opts.Sync != nil && ctx.Err() == nil {
		interval, cancel := context.WithTimeout(ctx, wakeup.Aligned(syncProbeInterval))
		if c.table.hasServices() {
			daemon, holds := c.groups.syncSender()
			received, err := c.opts.Kernel.ProbeSync(interval, daemon, holds && c.table.connectionCount() > 0)
			c.silence.probing.Store(err == nil)
			if received || err != nil {
				c.silence.intervals.Store(0)
			} else {
				c.silence.intervals.Add(1)
			}
		}
		<-interval.Done()
		cancel()
	}
}

// syncSender returns the settings of the master daemon, and whether this director gets traffic.
func (g *vipGroups) syncSender() (ipvs.Daemon, bool) {
	g.acquire()
	defer g.release()
	return g.syncDaemon(), g.anyActive() || g.file.HasAnycast()
}
