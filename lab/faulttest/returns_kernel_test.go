//go:build kernel

package faulttest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/lab/topology"
)

// bootBehindBlockedPort reboots the director that wins ties, as a standby. Its switch port forwards late, and it must not take the VIP.
func (c *cluster) bootBehindBlockedPort(*rand.Rand) string {
	directors := c.directors()
	first := slices.IndexFunc(directors, func(h *host) bool { return h.name == names(directors)[0] })
	h, active := directors[first], directors[(first+1)%len(directors)]
	c.operate(active, "promote", active.name)
	c.commands.Wait()
	h.powerOff()
	h.powerOn()
	c.must(c.world.Impair(h.name, "", topology.Impairment{Loss: 100}))
	for _, node := range h.nodes {
		node.start()
		node.awaitReady()
	}
	time.Sleep(outage)
	opened := c.log.now()
	c.must(c.world.Impair(h.name, "", topology.Impairment{}))
	c.await("the return of "+h.name, c.checkCaughtUp)
	if seen := c.watches[vip].state(); seen.last == h && seen.stalled < opened { // a stall can cause a real failover
		c.fail("%s has taken the VIP after its port began to forward", h)
	}
	return h.name
}

// preempt restarts a standby with a higher priority and preempt, which also apply during the other faults of the round.
func (c *cluster) preempt(rng *rand.Rand) string {
	_, h := c.roles(rng)
	h.preempts = true
	h.configure()
	h.restart()
	c.await("the preemption by "+h.name, func(context.Context) error {
		if holder := c.holder(vip); holder != h {
			return fmt.Errorf("the holder is %v", holder)
		}
		return nil
	})
	c.repairs = append(c.repairs, func() { // other rounds choose the holder themselves
		h.preempts = false
		h.configure()
		h.kill()
	})
	return h.name
}

// releaseAndStall leaves the VIP without a holder, and pauses the last one for longer than a handover takes.
func (c *cluster) releaseAndStall(rng *rand.Rand) string {
	holder, standby := c.roles(rng)
	c.operate(standby, "maintenance", "on")
	c.commands.Wait()
	c.operate(holder, "maintenance", "on", "--force")
	c.commands.Wait()
	time.Sleep(handover.RelayFor + time.Second) // until it no longer forwards
	holder.pause()
	time.Sleep(2 * handover.OverlapFor)
	return holder.name
}
