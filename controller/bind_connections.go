package controller

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/internal/wakeup"
)

// bindPause is the pause after a call of bindConnections, as a multiple of its duration.
const bindPause = 10

// addedServers collects the real servers that have entered the table. Any goroutine can use it.
type addedServers struct {
	changed chan struct{}
	mu      sync.Mutex
	servers map[netip.Addr]bool
}

func (a *addedServers) add(servers []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.servers == nil {
		a.servers = make(map[netip.Addr]bool)
	}
	for _, s := range servers {
		a.servers[s] = true
	}
	wakeup.Signal(a.changed)
}

// take waits for servers, and returns them. It returns false when ctx ends.
func (a *addedServers) take(ctx context.Context) (map[netip.Addr]bool, bool) {
	select {
	case <-a.changed:
	case <-ctx.Done():
		return nil, false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	servers := a.servers
	a.servers = nil
	return servers, true
}

// awaitAdded returns the servers that have entered the table since the last call; see [addedServers.take].
func (t *table) awaitAdded(ctx context.Context) (map[netip.Addr]bool, bool) { return t.added.take(ctx) }

// followAddedServers binds the connections of real servers that enter the table, until ctx ends.
func (c *Controller) followAddedServers(ctx context.Context) {
	for {
		servers, ok := c.table.awaitAdded(ctx)
		if !ok {
			return
		}
		begin := time.Now()
		if err := c.bindConnections(ctx, servers); err != nil && ctx.Err() == nil {
			c.log.Warn("failed to bind synchronised connections to new real servers: they may hang after a takeover", "error", err)
		}
		wakeup.Sleep(ctx, bindPause*time.Since(begin))
	}
}

// bindConnections binds the entries of real servers that have just entered the table; see [conntable.Table.Rebind].
func (c *Controller) bindConnections(ctx context.Context, servers map[netip.Addr]bool) error {
	// Wait for the end of the pass, which publishes the routes to the servers.
	if err := c.withHandover(ctx, func(*handover.Handover) error { return nil }); err != nil {
		return err
	}
	if len(servers) == 0 {
		return nil
	}
	added := func(a netip.Addr) bool { return servers[a] }
	return c.groups.connectionTable().Rebind(ctx, added, func() error { return c.receive(ctx) })
}
