package controller

import (
	"context"
	"time"

	"github.com/drover-lb/drover/controller/conntable"
)

// noteTakeover records that this director becomes active for a group. It reports whether unknown connections may now arrive.
func (g *vipGroups) noteTakeover(group string) bool {
	lacking := group != AnycastGroup && g.opts.Witnesses.MissesConnections()
	if lacking {
		g.blindSince.Store(new(time.Now()))
	}
	return lacking
}

// expectsUnknown reports whether IPVS should schedule the segments of unknown TCP connections, which lets a scheduler that hashes find
// their servers again. Each stray ACK then also leaves an entry for the whole TCP timeout. So a director only does that for one such
// timeout after a takeover with an incomplete table, and as a standby, which gets no packets and must be ready for one.
func (g *vipGroups) expectsUnknown(ctx context.Context) bool {
	if !g.roleSet().anyActive() {
		return true
	}
	since := g.blindSince.Load()
	if since == nil {
		return false
	}
	timeouts, err := g.connectionTable().Timeouts(ctx)
	if err != nil {
		timeouts = conntable.DefaultTimeouts
	}
	return time.Since(*since) < timeouts.TCP || !g.blindSince.CompareAndSwap(since, nil)
}
