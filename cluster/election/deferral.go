package election

import "time"

// Defer sets whether this candidate gives precedence to the others for a group. It then does not preempt, and waits longer before it takes
// a free group that another candidate could take. It stays eligible, so the group never depends on a better candidate being alive.
func (c *Core) Defer(now time.Duration, group string, on bool) Output {
	c.begin(now)
	c.candidacies[c.group(group)].deferring = on
	return c.finish()
}

// SetLeaving sets whether this candidate is being removed from the voters. It then defers for all groups.
func (c *Core) SetLeaving(now time.Duration, on bool) Output {
	c.begin(now)
	c.leaving = on
	return c.finish()
}

func (c *Core) defers(g int) bool { return c.leaving || c.candidacies[g].deferring }

// deferral returns how much longer this candidate waits before it takes a free group. rivals is the number of other candidates, apart from
// the last holder.
func (c *Core) deferral(g, rivals int) time.Duration {
	if !c.defers(g) || rivals <= 0 {
		return 0
	}
	return c.cfg.Lease / 2
}
