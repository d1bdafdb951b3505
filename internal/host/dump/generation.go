package dump

import (
	"time"

	"golang.org/x/sys/unix"
)

// maxGenerationAge limits how long a listing counts as valid, in case the kernel does not report a change.
const maxGenerationAge = 30 * time.Second

// Generation tells a periodic loop whether its listings of rtnetlink are still valid. It is not safe for concurrent use.
type Generation struct {
	groups  []int
	changes *Notifications // nil before the first successful subscription
	number  uint64
	began   time.Time
}

// NewGeneration returns a Generation for multicast groups, such as RTNLGRP_LINK. It opens no socket yet.
func NewGeneration(groups ...int) *Generation { return &Generation{groups: groups} }

// Poll returns a positive number that has increased if anything in the groups may have changed since the last call. Call it before a
// listing. The first call subscribes, in the network namespace of the caller; until that succeeds, each call returns a new number.
func (g *Generation) Poll() uint64 {
	changed := g.changes == nil || time.Since(g.began) >= maxGenerationAge
	if g.changes == nil {
		g.changes, _ = Subscribe(unix.NETLINK_ROUTE, g.groups...)
	} else if !g.changes.Drain(func(uint16, []byte) { changed = true }) {
		changed = true
	}
	if changed {
		g.number, g.began = g.number+1, time.Now()
	}
	return g.number
}

// Last returns the last result of Poll; 0 before the first.
func (g *Generation) Last() uint64 { return g.number }

// Close ends the subscription.
func (g *Generation) Close() {
	if g.changes != nil {
		g.changes.Close()
	}
	g.changes = nil
}
