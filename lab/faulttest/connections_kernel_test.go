//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// maxDetails limits the connections for which a round reports the entries of the kernels.
	maxDetails = 8
	// grace is how long the test waits for a connection that is allowed to break.
	grace = 2 * time.Second
)

// openConnections opens the connections that each round begins with, and records which of them all directors know.
func (c *cluster) openConnections() {
	t := c.traffic
	c.exposed, c.roundBegan = nil, c.log.now()
	c.prepare("open connections", func() error {
		var opened []*connection
		for _, s := range services {
			for _, b := range []behaviour{idle, busy, closing} {
				want := map[behaviour]int{idle: 2 * len(c.servers()), busy: len(c.servers()), closing: 16}[b]
				have := t.matching(func(k *connection) bool { return isOpen(k) && k.service == s && k.behaviour == b })
				missing := want - len(have)
				if b == idle { // each server needs one, even if it has just returned
					missing = max(missing, len(c.servers()))
				}
				for range missing {
					opened = append(opened, t.open(s, b))
				}
			}
		}
		return c.awaitAccepted(opened)
	})
	c.markReplicated()
}

// awaitAccepted waits for the first response on new connections. It leaves those that break later to checkBreaks.
func (c *cluster) awaitAccepted(list []*connection) error {
	c.awaitResponses(list, 0)
	for _, k := range list {
		if seen := c.traffic.snapshot(k); seen.server == nil {
			return fmt.Errorf("%s: %w", seen, seen.err)
		}
	}
	return nil
}

func (c *cluster) markReplicated() {
	if listsSlowly() {
		return
	}
	list := c.traffic.matching(isOpen)
	for _, k := range list {
		k.replicated = true
	}
	for _, h := range c.directors() {
		entries, err := h.entries(c.ctx)
		c.must(err)
		for _, k := range list {
			k.replicated = k.replicated && entries[k.port].State == "ESTABLISHED"
		}
	}
}

// awaitResponses waits until each connection has ended, or has had a response to a request that was sent after a time. It abandons
// connections that hang and are allowed to, and fails the test for others.
func (c *cluster) awaitResponses(list []*connection, after time.Duration) {
	begin := c.log.now()
	var hanging uint16
	err := c.poll(*patience, func(context.Context) error {
		var waiting []*connection
		for _, k := range list {
			seen := c.traffic.snapshot(k)
			if seen.ended != 0 || seen.verified > after && !seen.isClosing() {
				continue
			}
			if reason := c.excuse(seen, c.log.now()); reason != "" && len(c.exposed) > 0 && c.log.now()-begin > grace {
				c.traffic.end(k, errAbandoned)
				continue
			}
			waiting = append(waiting, seen)
		}
		if len(waiting) > 0 {
			hanging = waiting[0].port
			return fmt.Errorf("%d connections hang, such as the %s", len(waiting), waiting[0])
		}
		return nil
	})
	if err != nil {
		c.fail("%v; entries: %s", err, c.describeEntries(hanging))
	}
}

func (k *connection) isClosing() bool {
	select {
	case <-k.closed:
		return true
	default:
		return false
	}
}

// verify sends a request on each connection, and fails the test if any connection has broken without an excuse.
func (c *cluster) verify(list []*connection) {
	now := c.log.now()
	for _, k := range list {
		wakeup.Signal(k.verify)
	}
	c.awaitResponses(list, now-1)
	c.checkBreaks()
}

// checkBreaks evaluates and forgets the connections that have ended.
func (c *cluster) checkBreaks() {
	t := c.traffic
	var broken []string
	for _, k := range t.matching(func(k *connection) bool { return !isOpen(k) }) {
		t.mu.Lock()
		delete(t.list, k.port)
		t.reported = 0
		t.mu.Unlock()
		reason := c.excuse(k, k.ended)
		switch {
		case k.err == nil:
			t.results["closed"]++
		case reason != "":
			t.results[reason]++
		default:
			broken = append(broken, fmt.Sprintf("at %.2f, the %s, known to all directors: %t: %v", k.ended.Seconds(), k, k.replicated, k.err))
		}
	}
	if len(broken) > 0 {
		c.fail("%d connections broke although their clients and servers stayed up:\n  %s", len(broken),
			strings.Join(broken[:min(len(broken), maxDetails)], "\n  "))
	}
}

// lastSYNACK is when a server last repeats its reply to a SYN. If the server is the director's own host, each reply renews the entry of the
// handshake, which the kernel then counts as active for another minute.
const lastSYNACK = 31 * time.Second

// checkConnections checks both invariants of connections in a cluster that has converged.
func (c *cluster) checkConnections(rng *rand.Rand) {
	t := c.traffic
	for _, k := range t.matching(func(k *connection) bool { return k.behaviour == short }) {
		k.close()
	}
	// The counts come before the requests on idle connections, because a packet corrects the state of an entry. Connections that are allowed
	// to break are verified at once: if they have survived, they must be counted.
	var first, silent []*connection
	for _, k := range t.matching(isOpen) {
		seen := t.snapshot(k)
		if reason := c.excuse(seen, c.log.now()); reason != "" || k.behaviour == busy || k.isClosing() || seen.verified == 0 {
			first = append(first, k)
		} else {
			silent = append(silent, k)
		}
	}
	c.verify(first)
	miscounted := c.poll(*patience+lastSYNACK, c.checkCounts)
	// Some stay silent for another round. Others make room for new ones.
	c.verify(slices.DeleteFunc(silent, func(*connection) bool { return miscounted == nil && rng.IntN(3) == 0 }))
	if miscounted != nil {
		c.fail("%v", miscounted)
	}
	c.closeAll(func(k *connection) bool { return k.behaviour == idle && k.verified > c.roundBegan && rng.IntN(3) == 0 })
}

// closeAll closes the connections that match, and waits for their ends.
func (c *cluster) closeAll(match func(*connection) bool) {
	list := c.traffic.matching(match)
	for _, k := range list {
		k.close()
	}
	c.awaitResponses(list, 0)
	c.checkBreaks()
}

// closeAndCount closes all connections. The directors must then count none.
func (c *cluster) closeAndCount() {
	c.closeAll(isOpen)
	c.await("the counts after the last connection", c.checkCounts)
}

// checkCounts returns an error unless the holder of each VIP counts as many active connections for each server as the server has sockets.
func (c *cluster) checkCounts(ctx context.Context) error {
	var errs []error
	listings := map[*host]listing{}
	for _, s := range services {
		h := c.holder(s.vip)
		if h == nil {
			return fmt.Errorf("no director has %s", s.vip)
		}
		if listings[h] == nil {
			listings[h] = sync.OnceValues(func() (map[uint16]ipvs.Connection, error) { return h.entries(ctx) })
		}
		t, err := h.table(ctx)
		if err != nil {
			return err
		}
		for _, server := range c.servers() {
			var active int
			if i := slices.IndexFunc(t[s.port], func(d ipvs.DestinationEntry) bool { return d.Addr == server.addressFor(s) }); i >= 0 {
				active = int(t[s.port][i].Counts.Active)
			}
			errs = append(errs, c.checkCount(ctx, h, s, server, active, listings[h]))
		}
	}
	return errors.Join(errs...)
}

// listing returns the result of [host.entries].
type listing func() (map[uint16]ipvs.Connection, error)

// checkCount compares the number of active connections of one server on director h with the server's sockets.
func (c *cluster) checkCount(ctx context.Context, h *host, s *service, server *host, active int, list listing) error {
	sockets, err := server.sockets(s)
	if err != nil || active == len(sockets) {
		return err
	}
	entries, err := list()
	if err != nil {
		return err
	}
	var differing []string
	unseen := 0 // entries of connections whose ends no director could see, because the test has reset them or their server has lost power
	for _, port := range slices.Sorted(maps.Keys(entries)) {
		x := entries[port]
		switch {
		case x.Virtual != s.address() || x.Destination.Addr() != server.addressFor(s) || slices.Contains(sockets, port):
		case (x.State == "ESTABLISHED" || x.State == "SYN_RECV") && c.traffic.wasReset(port): // the kernel counts both states
			unseen++
		case x.State == "ESTABLISHED":
			differing = append(differing, fmt.Sprintf("port %d has no socket, but is ESTABLISHED", port))
		}
	}
	for _, port := range sockets {
		if x := entries[port]; x.State != "ESTABLISHED" || x.Destination.Addr() != server.addressFor(s) {
			differing = append(differing, fmt.Sprintf("port %d has a socket, but its entry is %s", port, describeEntry(x)))
		}
	}
	if len(differing) == 0 && len(sockets) <= active && active <= len(sockets)+unseen {
		return nil
	}
	return fmt.Errorf("%s counts %d active connections for %s in service %s, which has %d sockets: %s; entries by client and state: %v", h,
		active, server, s.name, len(sockets), strings.Join(differing[:min(len(differing), maxDetails)], "; "), h.countStates(ctx, s, server))
}

// countStates counts the entries of all clients for one server of a service. It only serves to explain a failure.
func (h *host) countStates(ctx context.Context, s *service, server *host) map[string]int {
	if h.c.fillers != nil {
		return nil
	}
	out := map[string]int{}
	_ = h.eachEntry(ctx, func(x ipvs.Connection) {
		if x.Virtual == s.address() && x.Destination.Addr() == server.addressFor(s) {
			out[x.Client.Addr().String()+" "+x.State]++
		}
	})
	return out
}

// wasReset reports whether the connection from a port has ended without an orderly close.
func (t *traffic) wasReset(port uint16) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	orderly, ended := t.orderly[port]
	return ended && !orderly
}

// describeEntries returns the entry of a connection on each director. Any goroutine can call it.
func (c *cluster) describeEntries(port uint16) string {
	var out []string
	for _, h := range *c.roster.Load() {
		entries, err := h.entries(c.ctx)
		if err != nil {
			out = append(out, err.Error())
			continue
		}
		out = append(out, h.name+": "+describeEntry(entries[port]))
	}
	return strings.Join(out, ", ")
}

func describeEntry(x ipvs.Connection) string {
	if x.State == "" {
		return "missing"
	}
	return fmt.Sprintf("%s to %s for %s", x.State, x.Destination.Addr(), x.Expires)
}
