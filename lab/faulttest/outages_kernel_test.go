//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/lab/topology"
)

// outage is long enough for all checks to fail.
const outage = 4 * time.Second

// syncGroup is the default multicast group of connection synchronisation.
var syncGroup = netip.MustParseAddr("224.0.0.81")

// roles returns the holder of the IPv4 VIP, and another director.
func (c *cluster) roles(rng *rand.Rand) (active, standby *host) {
	c.await("a holder of the VIP", func(context.Context) error {
		active = c.holder(vip)
		if active == nil {
			return errors.New("no director replies to ARP requests")
		}
		return nil
	})
	return active, pick(rng, slices.DeleteFunc(c.directors(), func(h *host) bool { return h == active }))
}

// loseSync drops all sync datagrams until the repair.
func (c *cluster) loseSync(*rand.Rand) string {
	for _, h := range c.directors() {
		if h.machine.On() {
			c.must(c.world.DropMulticast(h.name, syncGroup))
			h.whileOn(func() error { return c.world.DropMulticast(h.name, netip.Addr{}) })
		}
	}
	return "all directors"
}

// promoteUnsynced promotes a director that lacks a few idle connections, while other connections close.
func (c *cluster) promoteUnsynced(rng *rand.Rand) string {
	c.loseSync(rng)
	var standby *host
	c.prepare("open connections that the standby lacks", func() error {
		_, standby = c.roles(rng)
		var list []*connection
		for _, s := range services {
			list = append(list, c.traffic.open(s, idle))
		}
		if err := c.awaitAccepted(list); err != nil || listsSlowly() {
			return err
		}
		entries, err := standby.entries(c.ctx)
		if _, known := entries[list[0].port]; known {
			return fmt.Errorf("%s has the connection from port %d: %w", standby, list[0].port, errFetched)
		}
		return err
	})
	c.traffic.closeSome()
	for _, group := range c.groups {
		c.operate(standby, "promote", "--group", group, standby.name)
	}
	c.commands.Wait()
	return standby.name
}

// loseDirectors cuts the power of all directors. Only the real servers then know the connections.
func (c *cluster) loseDirectors(*rand.Rand) string {
	for _, h := range c.directors() {
		h.signal(syscall.SIGSTOP)
	}
	for _, h := range c.directors() {
		h.powerOff()
	}
	return "all directors"
}

// loseDirectorsWithLateAgents lets the directors serve again before any agent on another host has reconnected to them.
func (c *cluster) loseDirectorsWithLateAgents(rng *rand.Rand) string {
	late := slices.DeleteFunc(c.servers(), func(h *host) bool { return h.nodes[0].director })
	for _, h := range late {
		h.signal(syscall.SIGSTOP)
	}
	c.loseDirectors(rng)
	for _, h := range c.directors() {
		h.boot()
	}
	for _, h := range c.directors() {
		h.awaitReady()
	}
	c.roles(rng)
	time.Sleep(handover.OverlapFor + 2*time.Second) // beyond the suppression of resets that every takeover has
	for _, h := range late {
		h.signal(syscall.SIGCONT)
	}
	return fmt.Sprint("all directors; late: ", late)
}

// returnEmpty boots the holder with an empty disk, while no other director can take over. The disk is also full, so the agent on that host
// binds the VIPs long before its director has the specification.
func (c *cluster) returnEmpty(rng *rand.Rand) string {
	holder, standby := c.roles(rng)
	c.operate(standby, "maintenance", "on")
	c.commands.Wait()
	holder.powerOff()
	holder.eraseDisk()
	holder.fillDisk()
	holder.boot()
	time.Sleep(handover.OverlapFor + 2*time.Second) // beyond the suppression of resets that every start has
	return holder.name
}

// cutServers fails the switch of the real servers briefly. Panic mode must save their connections.
func (c *cluster) cutServers(rng *rand.Rand) string {
	if c.shared {
		return "directors are real servers; " + c.loseUplink(rng)
	}
	// The ports of a switch change within a moment. If a stall spreads that, the directors rightly take the first server for failed.
	const spread = 500 * time.Millisecond
	setAll := func(set func(host, ifname string) error) (stalled bool) {
		begin := c.log.now()
		for i, h := range append(c.servers(), c.agentless...) {
			if i == 1 {
				time.Sleep(spread)
			}
			c.must(set(h.machine.Name, ""))
		}
		return c.log.now()-begin > spread+time.Second
	}
	c.prepare("cut all servers at once", func() error {
		begin := c.log.now()
		stalled := setAll(c.world.Cut)
		time.Sleep(outage - spread)
		stalled = setAll(c.world.Restore) || stalled
		for _, h := range c.servers() {
			c.exposed = append(c.exposed, exposure{agentSilent, h, begin})
			if stalled {
				c.exposed = append(c.exposed, exposure{unreachable, h, begin})
			}
		}
		if !stalled {
			return nil
		}
		c.await("the return of the servers", c.checkPools)
		c.verify(c.traffic.matching(isOpen))
		c.openConnections()
		return errStalled
	})
	return fmt.Sprint(c.servers(), " for ", outage)
}

// checkPools returns an error unless all members of the pool are in service on all directors.
func (c *cluster) checkPools(ctx context.Context) error {
	for _, h := range c.directors() {
		t, err := h.table(ctx)
		if err := errors.Join(err, c.checkPool(h, t)); err != nil {
			return fmt.Errorf("the kernel of %s: %w", h, err)
		}
	}
	return nil
}

// loseUplink disconnects the active director briefly, with or without the loss of its carrier.
func (c *cluster) loseUplink(rng *rand.Rand) string {
	h, _ := c.roles(rng)
	duration, carrier := pick(rng, []time.Duration{outage / 8, outage / 2, outage}), rng.IntN(2) == 0
	c.expose(unreachable, h.server())
	if carrier {
		c.must(c.world.Impair(h.name, "", topology.Impairment{Loss: 100}))
		time.Sleep(duration)
		c.must(c.world.Impair(h.name, "", topology.Impairment{}))
	} else {
		c.must(c.world.Cut(h.name, ""))
		time.Sleep(duration)
		c.must(c.world.Restore(h.name, ""))
	}
	return fmt.Sprintf("%s for %s, with carrier: %t", h, duration, carrier)
}

// isolateStandby separates a standby from the other nodes. For the rest of the round, only the active one receives changes, so none may
// be lost in any mode.
func (c *cluster) isolateStandby(rng *rand.Rand) string {
	active, standby := c.roles(rng)
	c.targets.Store(&[]*host{active})
	c.separate(standby, c.members, true, true)
	// A change is acknowledged without the standby once the active director considers it failed.
	c.await("a change without "+standby.name, func(context.Context) error {
		o := c.clients.newServer()
		c.clients.command(active, o, "", "server", "add", "ledger", o.key)
		if o.outcome != inForce {
			return errors.New(o.text)
		}
		return nil
	})
	return standby.name
}
