package election

import (
	"errors"
	"fmt"
	"time"
)

// aloneState is the state of a candidate that an operator permits to serve a group without a majority. While it does, its role is
// [Active], but its phase is that of any other candidate: it needs a new epoch and the newest version to get a lease again.
type aloneState struct {
	permitEnd time.Duration // see [Core.PermitAlone]
	serving   bool          // the role is Active without a lease; candidacy.deadline is extended for as long as this node runs
	extendAt  time.Duration // if serving
	suspended bool          // a fault of this host has interrupted the service, which [Core.ResumeAlone] may continue
	served    bool          // its releases must report that it has served without a lease
}

// ErrNotProbed means that a standby could start without a majority after new probes.
var ErrNotProbed = errors.New("the probes for other hosts with the VIPs are outdated")

// SetKeep sets whether this candidate keeps every group whose lease runs out while it serves. Two nodes can then be active.
func (c *Core) SetKeep(now time.Duration, on bool) Output {
	c.begin(now)
	c.cfg.Keep = on
	return c.finish()
}

// PermitAlone is like [Core.SetKeep] for one group and until a time, unless this node gives the group up earlier. A standby also becomes
// active. The caller must have found no other host with its addresses, in probes whose result is valid until probedUntil.
func (c *Core) PermitAlone(now time.Duration, group string, until, probedUntil time.Duration) (Output, error) {
	c.begin(now)
	g := c.group(group)
	var err error
	if r := &c.candidacies[g]; r.phase != active && !r.alone.serving {
		err = c.startAlone(g, probedUntil, "promoted without a majority")
	}
	if err == nil {
		c.candidacies[g].alone.permitEnd = until
	}
	return c.finish(), err
}

// ResumeAlone makes this node active again if [Status.Suspended] is set. probedUntil is as in [Core.PermitAlone].
func (c *Core) ResumeAlone(now time.Duration, group string, probedUntil time.Duration) (Output, error) {
	c.begin(now)
	var err error
	if g := c.group(group); c.candidacies[g].alone.suspended {
		err = c.startAlone(g, probedUntil, "resumed without a majority, as no other host answers")
	}
	return c.finish(), err
}

// EndAlone makes this node give up a group that it serves without a lease, or may resume. It has no effect on a lease.
func (c *Core) EndAlone(now time.Duration, group, why string) Output {
	c.begin(now)
	c.endAlone(c.group(group), why)
	return c.finish()
}

// SetLinkLost is like [Core.SetEligible] with false, but a holder goes first once it is eligible again, or may resume without a majority.
func (c *Core) SetLinkLost(now time.Duration, group, reason string) Output {
	c.begin(now)
	g := c.group(group)
	r := &c.candidacies[g]
	if c.suspendable(g) {
		r.incumbent = true
		c.suspend(g, reason)
	}
	c.setEligible(g, false, reason)
	r.linkLost = true
	return c.finish()
}

// SetFaulty is like [Core.SetEligible] with false, but a holder may resume without a majority once it is eligible again. Unlike after
// [Core.SetLinkLost], no other candidate waits for it.
func (c *Core) SetFaulty(now time.Duration, group, reason string) Output {
	c.begin(now)
	g := c.group(group)
	r := &c.candidacies[g]
	if !r.linkLost || !r.alone.suspended { // otherwise this is a tracker that has failed with the link, and recovers after it
		r.incumbent, r.linkLost = false, false
	}
	if c.suspendable(g) {
		c.suspend(g, reason)
	}
	c.setEligible(g, false, reason)
	return c.finish()
}

// SuspendAlone makes this node give up a group that it serves without a lease, until [Core.ResumeAlone]. It has no effect on a lease.
func (c *Core) SuspendAlone(now time.Duration, group, why string) Output {
	c.begin(now)
	if g := c.group(group); c.candidacies[g].alone.serving {
		c.candidacies[g].incumbent = false
		c.suspend(g, why)
	}
	return c.finish()
}

// suspendable reports whether this node serves a group in LeaseMode, and is not stepping down.
func (c *Core) suspendable(g int) bool {
	r := &c.candidacies[g]
	return c.cfg.Mode == LeaseMode && (r.phase == active && r.offerEnd == 0 || r.alone.serving)
}

// aloneUntil returns until when this node may serve a group without a majority.
func (c *Core) aloneUntil(g int) time.Duration {
	if c.cfg.Keep {
		return Forever
	}
	return c.candidacies[g].alone.permitEnd
}

// startAlone makes a standby active without a lease.
func (c *Core) startAlone(g int, probedUntil time.Duration, why string) error {
	r := &c.candidacies[g]
	switch other := c.otherHolder(g); {
	case c.cfg.Mode != LeaseMode:
		return errors.New("mode priority needs no majority")
	case !r.eligible:
		return fmt.Errorf("%s is not eligible (%s)", c.cfg.Self, r.why)
	case other != "":
		return fmt.Errorf("%s is active", other)
	case r.phase == yielding || c.now >= probedUntil:
		return ErrNotProbed
	}
	if r.epoch == 0 {
		r.epoch = c.knownEpochs[g]
	}
	c.serveAlone(g, why, false)
	return nil
}

func (c *Core) serveAlone(g int, why string, continued bool) {
	r := &c.candidacies[g]
	r.alone.serving, r.alone.suspended, r.incumbent, r.incumbentUntil = true, false, true, 0
	c.extendAlone(g)
	r.reportedDeadline = r.deadline
	c.out.Roles = append(c.out.Roles, RoleChange{Group: c.groups[g], Role: Active, Epoch: r.epoch, Until: r.deadline, Why: why, Alone: true,
		Continued: continued})
}

func (c *Core) extendAlone(g int) {
	r := &c.candidacies[g]
	r.deadline, r.alone.extendAt = max(r.deadline, c.now+c.countedLease(c.wantedLease)), c.now+c.cfg.Lease/4
}

// endLease handles a lease that was not renewed in time.
func (c *Core) endLease(g int, why string) {
	r := &c.candidacies[g]
	if r.offerEnd != 0 || c.otherHolder(g) != "" {
		c.startYielding(g, why, "", false)
		return
	}
	r.incumbent = c.wasIsolated()
	if c.now >= min(r.deadline, c.aloneUntil(g)) {
		c.suspend(g, why)
		return
	}
	c.serveAlone(g, "kept without a majority: "+why, true)
	c.releaseGrants(g, c.incumbentName(g))
	c.enterPhase(r, waiting)
}

// suspend gives up a group for a reason that does not end the permission to serve it without a majority.
func (c *Core) suspend(g int, why string) {
	c.candidacies[g].alone.suspended = c.now < c.aloneUntil(g)
	c.startYielding(g, why, "", false)
}

func (c *Core) endAlone(g int, why string) {
	r := &c.candidacies[g]
	if r.alone.serving || r.alone.suspended {
		r.alone.suspended, r.alone.permitEnd, r.incumbent = false, 0, false
	}
	if r.alone.serving {
		c.startYielding(g, why, "", false)
	}
}

// tickAlone extends or ends the service without a lease.
func (c *Core) tickAlone(g int) {
	r := &c.candidacies[g]
	if !r.alone.serving && !r.alone.suspended {
		return
	}
	switch other := c.otherHolder(g); {
	case other != "":
		c.endAlone(g, "a voter has granted the lease to "+other)
	case c.now >= c.aloneUntil(g):
		c.endAlone(g, "the permission to serve without a majority has ended")
	case !r.alone.serving:
	case c.now >= r.deadline:
		c.suspend(g, "this node was not scheduled in time")
	case c.now >= r.alone.extendAt:
		c.extendAlone(g)
	}
}

// otherHolder returns another node that has an unexpired grant of any voter, or is active with other settings; "" if none is known.
func (c *Core) otherHolder(g int) string {
	if t := &c.grants[g]; t.held && c.peers[t.holder].name != c.cfg.Self {
		return c.peers[t.holder].name
	}
	for v := range c.candidacies[g].votes {
		if w := &c.candidacies[g].votes[v]; w.state == refused && w.reason == HeldByOther && w.name != c.cfg.Self && w.left > c.now {
			return w.name
		}
	}
	if c.now < c.rivalUntil {
		return c.rival
	}
	return ""
}
