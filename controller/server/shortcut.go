package server

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/shortcut"
)

// A share that has changed by less than shareJump percentage points is published at most once in shareInterval.
const (
	shareJump     = 10
	shareInterval = 10 * time.Second
)

// runShortcut runs the shortcut until ctx ends, and publishes its state.
func (d *wiring) runShortcut(ctx context.Context) {
	if d.shortcut == nil {
		return
	}
	var last *gossip.Shortcut
	var published time.Time
	d.shortcut.Run(ctx, func(st *shortcut.Status) {
		if st == nil {
			gossip.ShortcutRecord.Unpublish(d.director.Node)
			last = nil
			return
		}
		next := shortcutRecord(st)
		if last != nil && !isNews(last, next, time.Since(published)) {
			return
		}
		last, published = next, time.Now()
		if err := gossip.ShortcutRecord.Publish(d.director.Node, *next); err != nil {
			d.Log.Warn("failed to report the state of the shortcut", "error", err)
		}
	})
}

func shortcutRecord(st *shortcut.Status) *gossip.Shortcut {
	record := &gossip.Shortcut{Obstacles: st.Obstacles, RespectsFirewall: st.RespectsFirewall}
	if st.Packets > 0 {
		record.Percent = new(int(math.Floor(100 * float64(st.Taken) / float64(st.Packets))))
	}
	return record
}

// isNews reports whether a record should replace one of some age. Each is sent to all nodes.
func isNews(last, next *gossip.Shortcut, age time.Duration) bool {
	switch {
	case !slices.Equal(last.Obstacles, next.Obstacles), last.RespectsFirewall != next.RespectsFirewall:
		return true
	case last.Percent == nil || next.Percent == nil:
		return last.Percent != next.Percent
	}
	change := max(*next.Percent-*last.Percent, *last.Percent-*next.Percent)
	return change >= shareJump || (change > 0 && age >= shareInterval)
}
