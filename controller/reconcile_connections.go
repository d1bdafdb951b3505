package controller

import (
	"context"
	"net/netip"
	"sync"

	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// Witnesses reach the nodes that know connections: the agents of real servers, and other directors. They pass what these report to
// [Controller.CompareConnections]. No method may block.
type Witnesses interface {
	// Ask requests the sockets of real servers, and returns the servers that have a live agent.
	Ask(servers []netip.Addr) map[netip.Addr]bool
	// Recovering reports whether traffic has moved to this director, and reports about its connections are still expected.
	Recovering() bool
	// Fetched reports whether the other directors fetch the connections of this one when they take over.
	Fetched() bool
	// Restore requests the sockets of real servers that have returned to the table, to restore their connections.
	Restore(servers []netip.Addr)
	// Lacks reports whether the table of this director may lack connections that others know.
	Lacks() bool
	// MissesConnections reports whether a takeover now may bring connections that are not in the table. At the first start of a cluster,
	// there are none.
	MissesConnections() bool
	// FollowsBusyHolder reports whether this is a standby that would take over a busy site.
	FollowsBusyHolder() bool
}

type noWitnesses struct{}

func (noWitnesses) Ask([]netip.Addr) map[netip.Addr]bool { return nil }
func (noWitnesses) Recovering() bool                     { return false }
func (noWitnesses) Restore([]netip.Addr)                 {}
func (noWitnesses) Lacks() bool                          { return false }
func (noWitnesses) MissesConnections() bool              { return false }
func (noWitnesses) FollowsBusyHolder() bool              { return false }
func (noWitnesses) Fetched() bool                        { return false }

// CompareConnections returns a comparison that brings the kernel's table of connections in line with what other nodes report, and lets
// drains count the sockets of their servers, until ctx ends. Without [Options.Sync], the table cannot be changed. It does not delay changes
// of roles or services. With urgent, the table is read without a rest.
func (c *Controller) CompareConnections(ctx context.Context, urgent bool) conntable.Comparer {
	receive := func() error { return c.receive(context.WithoutCancel(ctx)) }
	return comparison{
		Comparer: conntable.NewComparison(ctx, c.groups.connectionTable, receive, urgent),
		table:    c.table, synced: c.opts.Sync != nil,
		timeouts: sync.OnceValue(func() ipvs.Timeouts {
			if timeouts, err := c.groups.connectionTable().Timeouts(ctx); err == nil {
				return timeouts
			}
			return conntable.DefaultTimeouts
		}),
	}
}

// comparison connects a [conntable.Comparison] with the drains.
type comparison struct {
	conntable.Comparer
	table    *table
	synced   bool
	timeouts func() ipvs.Timeouts
}

// hasServices is false if the kernel may not even have IPVS.
func (t *table) hasServices() bool { return len(t.published.Load().want.Services) > 0 }

func (c comparison) Add(ev *conntable.Evidence) (conntable.Result, error) {
	if !c.table.hasServices() {
		return conntable.Result{}, nil
	}
	c.table.recordSockets(ev.Servers, c.timeouts())
	if !c.synced {
		return conntable.Result{}, nil
	}
	return c.Comparer.Add(ev)
}

func (c comparison) Settle(recount bool) (conntable.Result, error) {
	if !c.synced || !c.table.hasServices() {
		return conntable.Result{}, nil
	}
	result, err := c.Comparer.Settle(recount)
	if result.Sent > 0 {
		c.table.countAgain()
	}
	return result, err
}

// EachConnection lists the kernel's table of connections for another director; see [conntable.Table.Each].
func (c *Controller) EachConnection(ctx context.Context, urgent bool, visit func([]conntable.Entry) error) (inexact bool, err error) {
	if !c.table.hasServices() {
		return false, nil
	}
	return c.groups.connectionTable().Each(ctx, urgent, visit)
}

// SuppressResets keeps this host from resetting unknown connections to the VIPs of a group for the next few seconds.
func (c *Controller) SuppressResets(group string) { c.groups.suppressResets(group) }

func (g *vipGroups) suppressResets(group string) {
	g.acquire()
	defer g.release()
	g.handover.Hush(group)
}

// recallAdded asks the real servers that have entered the table for their connections. The kernel has dropped their entries when they left
// it, and a director that takes over cannot add them before their first check. It also counts removals for the summary.
func (t *table) recallAdded(ops []plan.Op, outcomes []outcome) {
	var servers []netip.Addr
	for i := range ops {
		switch o := &ops[i]; {
		case outcomes[i] != done || t.isPrivate(o):
		case o.Kind == plan.AddServer:
			servers = append(servers, o.Server.Addr)
		case o.Kind == plan.DeleteServer && o.Service.Protocol != ipvs.TCP:
			t.removals.Add(1)
		}
	}
	if len(servers) == 0 || t.opts.Sync == nil {
		return
	}
	t.added.add(servers)
	if t.vips.roleSet().anyActive() {
		t.opts.Witnesses.Restore(servers)
	}
}

// receive makes the kernel accept sync messages for a few seconds.
func (c *Controller) receive(ctx context.Context) error {
	c.groups.keepReceiving()
	return c.withHandover(ctx, func(h *handover.Handover) error {
		if !h.Listens() {
			return handover.ErrNoBackup
		}
		return nil
	})
}

// withHandover calls f in the loop, once the sync daemons match the role.
func (c *Controller) withHandover(ctx context.Context, f func(*handover.Handover) error) error {
	done := make(chan error, 1)
	select {
	case c.recalls <- func() { done <- c.groups.withHandover(ctx, f) }:
		return <-done
	case <-c.done:
		return errStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// withHandover calls f once the sync daemons match the role.
func (g *vipGroups) withHandover(ctx context.Context, f func(*handover.Handover) error) error {
	g.acquire()
	defer g.release()
	if !g.handover.Listens() {
		g.followSync(ctx)
	}
	return f(g.handover)
}

// keepReceiving makes the backup daemon wanted for a few seconds.
func (g *vipGroups) keepReceiving() {
	g.acquire()
	defer g.release()
	g.handover.Receive()
}

// connectionTable returns the kernel's table of connections.
func (g *vipGroups) connectionTable() *conntable.Table {
	g.acquire()
	defer g.release()
	return g.handover.Table()
}
