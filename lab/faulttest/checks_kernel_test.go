//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
)

// maxSetups limits the attempts of a preparation that stalls of the machine upset.
const maxSetups = 4

// slowWait is the duration from which a wait is logged.
const slowWait = 10 * time.Second

// await polls a condition. If it is not met in time, await adds the state of all directors to the timeline, and fails the test.
func (c *cluster) await(what string, condition func(context.Context) error) {
	c.t.Helper()
	if err := c.poll(*patience, condition); err != nil {
		c.fail("timed out waiting for %s: %v", what, err)
	}
}

// awaitSetup is await for the initial state. It waits again if the machine has stalled meanwhile.
func (c *cluster) awaitSetup(what string, condition func(context.Context) error) {
	c.t.Helper()
	c.prepare("wait for "+what, func() error {
		begin := c.log.now()
		err := c.poll(*patience, condition)
		if err != nil && c.watches[vip].state().stalled < begin {
			c.fail("timed out waiting for %s: %v", what, err)
		}
		return err
	})
}

// poll returns the last error of a condition that is not met within a time.
func (c *cluster) poll(limit time.Duration, condition func(context.Context) error) error {
	var previous, logged error
	for begin := time.Now(); ; time.Sleep(100*time.Millisecond + time.Since(begin)/20) {
		for _, h := range c.members {
			h.checkAlive()
		}
		err := condition(c.ctx)
		if err == nil && previous != nil && time.Since(begin) > slowWait {
			c.t.Logf("%7.2f waited for %.0f s: %v", c.log.now().Seconds(), time.Since(begin).Seconds(), previous)
		}
		if err == nil || time.Since(begin) > limit {
			return err
		}
		if time.Since(begin) > slowWait && err.Error() != fmt.Sprint(logged) {
			logged = err
			c.log.logf("test", "still waiting: %v", err)
		}
		previous = err
	}
}

// fail adds the status and the table of all directors to the timeline, and ends the test.
func (c *cluster) fail(format string, args ...any) {
	c.t.Helper()
	c.log.logf("test", "FAILED: "+format, args...)
	for _, h := range c.directors() {
		for _, args := range [][]string{{"status", "-o", "wide"}, {"history"}} {
			_, text := h.drover("", args...)
			c.log.logf("test", "%s", text)
		}
		t, err := h.table(c.ctx)
		c.log.logf("test", "the kernel of %s (error: %v):", h, err)
		for _, s := range services {
			for _, d := range t[s.port] {
				c.log.logf("test", "  %s -> %s: %s, weight %d, %+v", s.name, d.Addr, d.Forward, d.Weight, d.Counts)
			}
		}
	}
	c.t.Fatalf(format, args...)
}

// prepare runs a preparation, which must not assert anything. If it fails while the machine stalls or a VIP moves, it is repeated.
func (c *cluster) prepare(what string, attempt func() error) {
	c.t.Helper()
	for n := 1; ; n++ {
		begin := c.log.now()
		err := attempt()
		if err == nil {
			return
		}
		if n == maxSetups || !errors.Is(err, errStalled) && !errors.Is(err, errFetched) && !c.disturbedSince(begin) {
			c.fail("failed to %s in attempt %d: %v", what, n, err)
		}
		c.t.Logf("%7.2f SETUP REPEATED: attempt %d to %s was upset: %v", c.log.now().Seconds(), n, what, err)
		c.log.logf("test", "repeating the attempt to %s: %v", what, err)
	}
}

// Errors after which a preparation is always repeated.
var (
	errStalled = errors.New("the machine has stalled")
	errFetched = errors.New("the entry has arrived although sync datagrams are dropped")
)

// disturbedSince reports whether a VIP has moved, or the observer has stalled.
func (c *cluster) disturbedSince(t time.Duration) bool {
	return c.watches[vip].state().stalled >= t || c.watches[vip].state().changed >= t || c.watches[vip6].state().changed >= t
}

// checkService returns an error unless exactly one director has each VIP, and a client reaches the pool through all services.
func (c *cluster) checkService(ctx context.Context) error {
	for address, w := range c.watches {
		if replied := w.state().replied; len(replied) != 1 || !slices.Contains(c.members, replied[0]) {
			return fmt.Errorf("%v reply to ARP requests for %s", replied, address)
		}
	}
	for _, s := range services {
		if err := c.traffic.request(ctx, s); err != nil {
			return fmt.Errorf("service %s: %w", s.name, err)
		}
	}
	return nil
}

// checkPool returns an error unless all members of the pool, except a drained one, are in service in the table of a director. A standby
// that is a real server may forward only to itself.
func (c *cluster) checkPool(director *host, t table) error {
	for _, s := range services {
		if director.server() != nil && c.holder(s.vip) != director {
			continue
		}
		pool, have := state{}, t.weights(s.port)
		for _, h := range c.servers() {
			pool[h.addressFor(s).String()] = "1"
		}
		if d := c.drained; d != nil && d.service == s { // the command may have failed
			delete(pool, d.server.addressFor(s).String())
			delete(have, d.server.addressFor(s).String())
		}
		if wrong := have.difference(pool); len(wrong) > 0 {
			return fmt.Errorf("wrong weights in service %s: %s", s.name, strings.Join(wrong, ", "))
		}
	}
	return nil
}

// checkConverged returns an error unless every director has the specification in force, and its kernel has the real servers of that
// specification and the members of the pool. No client may be running.
func (cl *clients) checkConverged(ctx context.Context) error {
	doc, err := cl.c.commonDocument(ctx)
	if err != nil {
		return err
	}
	ledger := parseState(doc.Content)
	delete(ledger, groupKey)
	for _, h := range cl.c.directors() {
		t, err := h.table(ctx)
		if err != nil {
			return err
		}
		if wrong := t.weights(ledgerPort).difference(ledger); len(wrong) > 0 {
			return fmt.Errorf("the kernel of %s has wrong weights: %s", h.name, strings.Join(wrong, ", "))
		}
		if err := errors.Join(cl.c.checkPool(h, t), cl.c.checkForwarding(h, t, doc.Content)); err != nil {
			return fmt.Errorf("the kernel of %s: %w", h.name, err)
		}
	}
	for _, h := range cl.c.directors() {
		if _, err := cl.read(ctx, h); err != nil {
			return fmt.Errorf("a read through %s failed: %w", h.name, err)
		}
	}
	return cl.source.checkConverged(ctx)
}

// commonDocument returns the specification if all directors have the same version.
func (c *cluster) commonDocument(ctx context.Context) (common *api.Document, _ error) {
	for _, h := range c.directors() {
		doc, err := document(ctx, h)
		if err != nil {
			return nil, err
		}
		if common != nil && (doc.Version != common.Version || doc.Content != common.Content) {
			return nil, fmt.Errorf("version %s on %s differs from version %s on another director", doc.Version, h.name, common.Version)
		}
		common = doc
	}
	return common, nil
}

// checkChanges fails the test if the cluster has broken the guarantee of its mode for the changes so far. It must have converged.
func (c *cluster) checkChanges() {
	history := c.clients.operations()
	if c.mode == leaseMode {
		c.must(checkHistory(parseState(c.initialSpec()), history))
		return
	}
	doc, err := c.commonDocument(c.ctx)
	c.must(err)
	source := &c.clients.source
	err = errors.Join(checkLostChanges(parseState(doc.Content), history), checkLostChanges(state{sourceName: source.found}, source.history))
	if err != nil {
		c.fail("%v", err)
	}
}

// checkPacketSockets fails the test if packets pass too many packet sockets on a host, or one that makes the kernel copy them.
func (c *cluster) checkPacketSockets() {
	// A director captures handshakes, echoes and replies to checks, and with IPv6 also claims (twice) and replies of neighbours. An agent
	// captures echoes, and its proofs.
	const maxTaps = 8
	for _, h := range c.members {
		list, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/packet", h.daemon.Process.Pid))
		c.must(err)
		byType := map[string]int{}
		for line := range strings.Lines(string(list)) {
			byType[strings.Fields(line)[3]]++
		}
		if byType["0800"]+byType["86dd"] > 0 || byType["0003"] > maxTaps {
			c.t.Errorf("%s has packet sockets for IPv4 or IPv6, or more than %d for all types:\n%s", h, maxTaps, list)
		}
	}
}
