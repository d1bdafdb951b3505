//go:build kernel

package faulttest

import (
	"slices"
	"time"
)

// effect is a consequence of a fault that limits what any director can do for a connection.
type effect int

const (
	serverDown  effect = iota // the server has lost power, or its agent was stopped and has released the VIPs
	unreachable               // to a director that reaches other servers, the server looks as if it had failed
	agentSilent               // a director cannot ask the agent for its connections
	tableLost                 // a director has lost the entries of its kernel
)

// exposure is an effect in the current round.
type exposure struct {
	effect effect
	server *host // nil for tableLost
	since  time.Duration
}

// expose records an effect that begins now.
func (c *cluster) expose(what effect, server *host) {
	c.exposed = append(c.exposed, exposure{what, server, c.log.now()})
}

func (h *host) exposeToStop() {
	if h.director {
		h.c.expose(tableLost, nil)
		return
	}
	h.c.expose(serverDown, h)
}

// exposeToLoss records that a host loses packets at random. On a director, the checks of any server can fail while others pass.
func (h *host) exposeToLoss() {
	for _, server := range h.c.servers() {
		if h.nodes[0].director || server == h {
			h.c.expose(unreachable, server)
		}
	}
}

// exposeToPartition records that h is separated from others, in at least one direction.
func (c *cluster) exposeToPartition(h *host, others []*host) {
	separated := func(a, b *host) bool {
		listed := slices.ContainsFunc(others, func(o *host) bool { return o.machine == b.machine })
		return a.machine == h.machine && b.machine != h.machine && listed
	}
	isolated := !slices.ContainsFunc(c.members, func(o *host) bool { return o.machine != h.machine && !separated(h, o) })
	for _, director := range c.directors() {
		lost := slices.DeleteFunc(c.servers(), func(s *host) bool { return !separated(director, s) && !separated(s, director) })
		for _, server := range lost {
			switch {
			case len(lost) < len(c.servers()):
				c.expose(unreachable, server)
			case c.mode == priorityMode || !isolated: // the director can be active, in panic mode
				c.expose(agentSilent, server)
			}
		}
	}
}

// The reasons for which a connection may break; see the package comment.
const (
	notAccepted     = "never accepted"
	serverFailed    = "server down"
	serverSuspected = "server unreachable"
	noRecord        = "no entry and no agent"
	splitBrain      = "no entry in a split brain"
)

// excuse returns why no director could have saved a connection that broke at a time, or "".
func (c *cluster) excuse(k *connection, at time.Duration) string {
	exposed := func(what effect, server *host) bool {
		return slices.ContainsFunc(c.exposed, func(x exposure) bool { return x.effect == what && x.server == server && x.since <= at })
	}
	seen := c.watches[k.service.vip].state()
	moved := exposed(tableLost, nil) || seen.changed >= c.roundBegan
	switch {
	case k.server == nil:
		return notAccepted
	case exposed(serverDown, k.server):
		return serverFailed
	case exposed(unreachable, k.server) && !k.service.keeps:
		return serverSuspected
	case k.replicated && !exposed(tableLost, nil):
		return ""
	case moved && (exposed(unreachable, k.server) || exposed(agentSilent, k.server)):
		return noRecord
	case slices.ContainsFunc(seen.splits, func(s span) bool { return s.begin <= at && at <= s.end }):
		return splitBrain
	}
	return ""
}
