package controller

import (
	"context"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// busySyncMaxLen is the length of sync messages on a busy site: 38 IPv4 or 19 IPv6 connections, which fill it within a second.
	busySyncMaxLen = 1400
	// A site becomes busy with busyRate new or refreshed connections per second in two of three seconds, and quiet below quietRate in each
	// of five.
	busyRate  = 45
	quietRate = 25
	// refreshPeriod is net.ipv4.vs.sync_refresh_period, in seconds.
	refreshPeriod = 10
	// refreshWindow is the number of seconds over which refreshes are averaged. It covers a period with its retries, because clients with
	// timers often send their packets at the same time.
	refreshWindow = 15
	// With fewer than idleConnections open ones, refreshes hardly add to the rate. The expensive counters are then only read every
	// idleRounds seconds.
	idleConnections = 3 * refreshPeriod
	idleRounds      = 10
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

// refreshMeter estimates how many open connections the master daemon sends again in a second.
type refreshMeter struct {
	sent [refreshWindow]float64 // the newest first
}

// step adds the number of connections that were sent in the last second, and returns the rate of refreshes. Messages that the open
// connections cannot explain have another cause, such as short connections, or a director that has asked for the whole table.
func (m *refreshMeter) step(sent float64, open uint64) float64 {
	copy(m.sent[1:], m.sent[:])
	m.sent[0] = sent
	sum := 0.0
	for _, n := range m.sent {
		sum += n
	}
	return min(sum/refreshWindow, float64(open)/refreshPeriod)
}

// followSyncLoad counts dropped sync messages, and adapts their length to their number, until ctx ends.
func (c *Controller) followSyncLoad(ctx context.Context) {
	if c.opts.Sync == nil {
		return
	}
	var load syncLoad
	var refreshes refreshMeter
	var last ipvs.SyncCounters
	var at time.Time
	daemon := c.groups.connectionTable().Daemon
	for round := 0; wakeup.Sleep(ctx, wakeup.Aligned(time.Second)); round++ {
		if !c.table.hasServices() {
			continue
		}
		now, err := c.readSyncCounters(daemon, last, load.busy || round%idleRounds == 0)
		if err != nil {
			continue // the passes report an IPVS that is missing
		}
		if now.Socket != last.Socket {
			last.Dropped = 0
		}
		c.dropped.Add(uint64(uint32(now.Dropped - last.Dropped)))
		switch {
		case c.opts.Sync.MaxLen != 0:
		case c.opts.Witnesses.FollowsBusyHolder():
			// It must start with long messages: a switch after the takeover would lose the ends of connections, which the table of the last
			// holder would then revive.
			load = syncLoad{rates: [5]float64{busyRate}, busy: true}
		case !at.IsZero() && now.Scheduled >= last.Scheduled:
			seconds := time.Since(at).Seconds()
			scheduled := (1 - c.table.unsyncedShare()) * float64(now.Scheduled-last.Scheduled) / seconds
			sent := float64(now.Sent-min(last.Sent, now.Sent)) / seconds
			// The first message of a new connection is counted in scheduled, which reacts sooner.
			load.step(scheduled + refreshes.step(max(sent-scheduled, 0), c.table.openConnections()))
		}
		last, at = now, time.Now()
		if c.busy.Swap(load.busy) != load.busy {
			c.switchSyncLength(ctx, load.busy)
		}
	}
}

// readSyncCounters returns the current counters. On an idle site, it only updates Scheduled in last, unless all is set.
func (c *Controller) readSyncCounters(d ipvs.Daemon, last ipvs.SyncCounters, all bool) (_ ipvs.SyncCounters, err error) {
	if all || c.table.openConnections() >= idleConnections {
		return c.opts.Kernel.SyncCounters(d)
	}
	last.Scheduled, err = c.opts.Kernel.ScheduledConnections()
	return last, err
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
