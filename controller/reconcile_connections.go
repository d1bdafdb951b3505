package controller

import (
	"context"
	"net/netip"

	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/controller/conntable"
)

// Witnesses reach the nodes that know connections: the agents of real servers, and other directors. They pass what these report to
// [Controller.ReconcileConnections]. No method may block.
type Witnesses interface {
	// Ask requests the sockets of real servers, and returns the servers that have a live agent.
	Ask(servers []netip.Addr) map[netip.Addr]bool
	// Recovering reports whether traffic has moved to this director, and reports about its connections are still expected.
	Recovering() bool
	// Fetched reports whether the other directors fetch the connections of this one when they take over.
	Fetched() bool
}

type noWitnesses struct{}

func (noWitnesses) Ask([]netip.Addr) map[netip.Addr]bool { return nil }
func (noWitnesses) Recovering() bool                     { return false }
func (noWitnesses) Fetched() bool                        { return false }

// ReconcileConnections brings the kernel's table of connections in line with what other nodes have reported, and lets drains count the
// sockets of their servers. Without [Options.Sync], the table cannot be changed. It does not delay changes of roles or services.
func (c *Controller) ReconcileConnections(ctx context.Context, ev *conntable.Evidence) (result conntable.Result, err error) {
	if len(c.table.desired().Services) == 0 { // the kernel may not even have IPVS
		return result, nil
	}
	table, synced := c.groups.connectionTable(), c.opts.Sync != nil
	receive := func() error { return c.receive(ctx) }
	if synced {
		result, err = table.Reconcile(ctx, ev, receive)
	}
	if synced && err == nil && ev.Recount {
		err = table.Rebind(ctx, ev.Lists, ev.Servers, receive)
	}
	timeouts, terr := table.Timeouts(ctx)
	if terr != nil {
		timeouts = conntable.DefaultTimeouts
	}
	c.table.recordSockets(ev.Servers, timeouts, synced && !result.Blind, result.Added+result.Changed > 0)
	return result, err
}

// Connections lists the kernel's table of connections for another director.
func (c *Controller) Connections(ctx context.Context) ([]conntable.Entry, error) {
	if len(c.table.desired().Services) == 0 {
		return nil, nil
	}
	return c.groups.connectionTable().Entries(ctx)
}

// SuppressResets keeps this host from resetting unknown connections to the VIPs of a group for the next few seconds.
func (c *Controller) SuppressResets(group string) { c.groups.suppressResets(group) }

func (g *vipGroups) suppressResets(group string) {
	g.acquire()
	defer g.release()
	g.handover.Hush(group)
}

// recallAdded asks the real servers that have entered the table for their connections. The kernel has dropped their entries when they left
// it, and a director that takes over cannot add them before their first check.
func (t *table) recallAdded(ops []plan.Op, outcomes []outcome) {
	var servers []netip.Addr
	for i := range ops {
		if o := &ops[i]; o.Kind == plan.AddServer && outcomes[i] == done && !t.isPrivate(o) {
			servers = append(servers, o.Server.Addr)
		}
	}
	if len(servers) == 0 || t.opts.Sync == nil {
		return
	}
	t.added.add(servers)
	if t.vips.roleSet().anyActive() {
		t.opts.Witnesses.Ask(servers)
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
