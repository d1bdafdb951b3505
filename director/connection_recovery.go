package director

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/notify/sink"
)

const (
	// recallDelay is the delay before a director that has become active asks the real servers for their connections, and before it asks
	// again those that did not respond or are new. New clients take precedence; existing ones retransmit their packets after 200 ms at the
	// earliest (TCP_RTO_MIN of the kernel).
	recallDelay = 100 * time.Millisecond
	// recallTimeout limits the first wait for a response: a host that failed together with its director may not have been detected yet.
	// It doubles with each attempt, up to maxRecallTimeout, for real servers that are busy.
	recallTimeout    = 250 * time.Millisecond
	maxRecallTimeout = time.Second
	// recallFor is how long the director keeps asking. After a role change, the kernel receives synchronised connections for slightly longer,
	// and then resets those that it does not know.
	recallFor = 3 * time.Second
	// endedDelay is the delay before it asks again, to find ended connections. The kernel reports the idle time of a connection in whole seconds.
	endedDelay = 1500 * time.Millisecond
	// recallConcurrency limits how many real servers are asked concurrently.
	recallConcurrency = 32
)

// recall asks real servers for their connections.
type recall struct {
	log    *slog.Logger
	events events
	peers  *peers
	spec   *Specification
	roles  *Roles
	adopt  func(context.Context, []controller.ServerConnection) (int, error) // adds the connections that the kernel lacks
	// ended makes the kernel stop counting connections that have ended according to the real servers; see [controller.Controller.Ended].
	ended func(ctx context.Context, q controller.Asked, list []controller.ServerConnection) (int, error)
}

// run asks the real servers for their connections to the VIPs of a group for which this director has become active, and adds
// those that the kernel lacks: connections that were being opened when the last active director failed were not synchronised,
// and none were if no other director had them. It ends when the role changes.
func (r *recall) run(ctx context.Context, group string) {
	answered, first := make(map[string]bool), true
	defer r.reportSilent(ctx, group, answered)
	r.repeat(ctx, group, recallDelay, func(ctx context.Context, vips []netip.Addr, timeout time.Duration) bool {
		list, _ := r.askConnections(ctx, vips, answered, timeout)
		if len(list) == 0 && !first { // the first call also reports ended connections to the kernel
			return true
		}
		first = false
		n, err := r.adopt(ctx, list)
		switch {
		case err != nil && ctx.Err() == nil && len(list) > 0:
			r.events.add(slog.LevelWarn, sink.Sync, "group %s: failed to recover connections from the real servers, some may break: %v", group, err)
			return false
		case n > 0:
			r.events.add(slog.LevelInfo, sink.Sync, "group %s: connections recovered from the real servers: %d", group, n)
		}
		return true
	})
}

// reportSilent logs the real servers that were asked for their connections, but have not responded.
func (r *recall) reportSilent(ctx context.Context, group string, answered map[string]bool) {
	var silent []string
	for _, name := range slices.Sorted(maps.Keys(answered)) {
		if !answered[name] {
			silent = append(silent, name)
		}
	}
	if len(silent) > 0 && ctx.Err() == nil && r.roles.isActive(group) {
		r.log.Warn("real servers have not reported their connections: those that were not synchronised may break",
			"group", group, "servers", len(silent), "first", silent[0])
	}
}

// removeEnded removes ended connections from the kernel's count, because the last active director may have failed before it reported them:
// the real servers no longer have them, and their clients have been silent since before the servers were asked.
func (r *recall) removeEnded(ctx context.Context, group string) {
	answered := make(map[string]bool)
	r.repeat(ctx, group, endedDelay, func(ctx context.Context, vips []netip.Addr, timeout time.Duration) bool {
		asked := time.Now()
		list, complete := r.askConnections(ctx, vips, answered, timeout)
		if len(complete) == 0 {
			return true
		}
		n, err := r.ended(ctx, controller.Asked{VIPs: vips, Servers: complete, When: asked}, list)
		switch {
		case err != nil && ctx.Err() == nil:
			r.log.Warn("failed to remove ended connections from the kernel's count: some may count as active for 15 minutes", "group", group, "error", err)
			return false
		case n > 0:
			r.log.Info("removed ended connections that the last active director had not reported", "group", group, "connections", n)
		}
		return true
	})
}

// repeat calls f with the VIPs of a group and the timeout for requests, first after a delay, until it returns false, [recallFor] has
// passed or the role changes.
func (r *recall) repeat(ctx context.Context, group string, after time.Duration, f func(context.Context, []netip.Addr, time.Duration) bool) {
	_, _, changed := r.roles.Of(group)
	vips, end := r.spec.vipsOf(group), time.Now().Add(recallFor)
	for timeout := recallTimeout; ; timeout = min(2*timeout, maxRecallTimeout) {
		select {
		case <-time.After(after):
		case <-changed:
			return
		case <-ctx.Done():
			return
		}
		left := time.Until(end) // it only limits the requests, so that the last responses are still used
		if left <= 0 || !r.roles.isActive(group) || !f(ctx, vips, min(timeout, left)) {
			return
		}
		after = recallDelay
	}
}

// askConnections asks the real servers that have not responded yet for their connections to VIPs, and records whether they do.
// complete has the addresses of the servers whose lists are complete.
func (r *recall) askConnections(ctx context.Context, vips []netip.Addr, answered map[string]bool,
	timeout time.Duration) (list []controller.ServerConnection, complete []netip.Addr) {
	question, err := json.Marshal(gossip.Recall{VIPs: vips})
	if err != nil {
		return nil, nil
	}
	servers := make(map[string]*gossip.Agent)
	for _, x := range r.peers.node.Records(gossip.AgentRecord) {
		var agent gossip.Agent
		if !answered[x.Node] && x.State == cluster.Alive && json.Unmarshal(x.Value, &agent) == nil && len(agent.VIPs) > 0 {
			servers[x.Node], answered[x.Node] = &agent, false
		}
	}
	var mu sync.Mutex // guards answered and the results
	var group errgroup.Group
	group.SetLimit(recallConcurrency)
	for name, agent := range servers {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			var a gossip.Recalled
			b, err := r.peers.node.Request(ctx, name, gossip.KindRecall, question)
			if err == nil {
				err = json.Unmarshal(b, &a)
			}
			if err != nil {
				r.log.Debug("failed to get the connections of a real server", "server", name, "error", err)
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			answered[name] = true
			if a.More > 0 {
				r.log.Warn("a real server has too many connections to report all: only the most recent ones count", "server", name, "left_out", a.More)
			} else {
				complete = append(complete, agent.Addresses()...)
			}
			for _, c := range a.Connections {
				address := agent.Address
				if agent.SecondAddress.BitLen() == c.Virtual.Addr().BitLen() {
					address = agent.SecondAddress
				}
				list = append(list, controller.ServerConnection{Server: address, Client: c.Client, Virtual: c.Virtual, Closed: c.Closed, Heard: time.Duration(c.HeardMS) * time.Millisecond})
			}
			return nil
		})
	}
	_ = group.Wait()
	return list, complete
}
