package controller

import (
	"context"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/internal/controller/conntable"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// busySyncMaxLen is the length of sync messages on a busy site: 38 IPv4 or 19 IPv6 connections, which fill it within a second.
	busySyncMaxLen = 1400
	// A site becomes busy with busyRate new connections per second in two of three seconds, and quiet below quietRate in each of five.
	busyRate  = 45
	quietRate = 25
)

// syncLoad decides about the length of sync messages.
type syncLoad struct {
	rates [5]float64 // the newest first
	busy  bool
}

// step adds the rate of the last second.
func (l *syncLoad) step(rate float64) {
	copy(l.rates[1:], l.rates[:])
	l.rates[0] = rate
	median := slices.Sorted(slices.Values(l.rates[:3]))[1]
	l.busy = median >= busyRate || l.busy && slices.Max(l.rates[:]) >= quietRate
}

// followSyncLoad counts dropped sync messages, and adapts their length to the rate of new connections, until ctx ends.
func (c *Controller) followSyncLoad(ctx context.Context) {
	meter, ok := c.opts.Kernel.(conntable.SyncMeter)
	if !ok || c.opts.Sync == nil {
		return
	}
	var load syncLoad
	var last ipvs.SyncCounters
	var at time.Time
	for daemon := c.groups.connectionTable().Daemon; wakeup.Sleep(ctx, time.Second); {
		if !c.table.hasServices() {
			continue
		}
		now, err := meter.SyncCounters(daemon)
		if err != nil {
			continue // the passes report an IPVS that is missing
		}
		if now.Socket != last.Socket {
			last.Dropped = 0
		}
		c.dropped.Add(uint64(uint32(now.Dropped - last.Dropped)))
		switch {
		case c.opts.Sync.MaxLen != 0:
		case c.followsBusyHolder():
			load = syncLoad{rates: [5]float64{busyRate}, busy: true}
		case !at.IsZero() && now.Scheduled >= last.Scheduled:
			load.step((1 - c.table.unsyncedShare()) * float64(now.Scheduled-last.Scheduled) / time.Since(at).Seconds())
		}
		last, at = now, time.Now()
		if c.busy.Swap(load.busy) != load.busy {
			c.switchSyncLength(ctx, load.busy)
		}
	}
}

// followsBusyHolder reports whether this is a standby that would take over a busy site. It must start with long messages: a switch after
// the takeover would lose the ends of connections, which the table of the last holder would then revive.
func (c *Controller) followsBusyHolder() bool {
	w, ok := c.opts.Witnesses.(interface{ FollowsBusyHolder() bool })
	return ok && w.FollowsBusyHolder()
}

// switchSyncLength restarts the master daemon, which discards the messages that it holds back. The connections of a long one
// are sent again. Short ones only wait for 20 ms, and the next comparison brings their connections.
func (c *Controller) switchSyncLength(ctx context.Context, busy bool) {
	c.log.Debug("changing the length of sync messages", "busy", busy)
	select {
	case c.recalls <- func() {
		since := time.Now().Add(-handover.OverlapFor)
		c.groups.setBusy(ctx, busy)
		if busy || c.opts.Witnesses.Recovering() {
			return
		}
		select {
		case c.resend <- since:
		default: // an earlier time waits
		}
	}:
	case <-ctx.Done():
	}
}

func (g *vipGroups) setBusy(ctx context.Context, busy bool) {
	g.acquire()
	defer g.release()
	g.busy = busy
	g.followSync(ctx)
}

// followResends sends connections to the other directors on request, until ctx ends.
func (c *Controller) followResends(ctx context.Context) {
	for {
		select {
		case <-c.introduce:
			c.groups.resend(ctx, time.Time{})
		case since := <-c.resend:
			c.groups.resend(ctx, since)
		case <-ctx.Done():
			return
		}
	}
}
