package lease

import (
	"cmp"
	"context"
	"time"

	"github.com/drover-lb/drover/cluster/election"
)

// SetKeep implements [election.Core.SetKeep].
func (k *Keeper) SetKeep(ctx context.Context, on bool) error {
	return k.call(ctx, func(now time.Duration, c *election.Core) election.Output { return c.SetKeep(now, on) })
}

// PermitAlone implements [election.Core.PermitAlone] for a duration from now.
func (k *Keeper) PermitAlone(ctx context.Context, group string, d, probedUntil time.Duration) (refusal error) {
	err := k.callGroup(ctx, group, func(now time.Duration, c *election.Core) (out election.Output) {
		out, refusal = c.PermitAlone(now, group, now+d, probedUntil)
		return out
	})
	return cmp.Or(err, refusal)
}

// ResumeAlone implements [election.Core.ResumeAlone].
func (k *Keeper) ResumeAlone(ctx context.Context, group string, probedUntil time.Duration) (refusal error) {
	err := k.callGroup(ctx, group, func(now time.Duration, c *election.Core) (out election.Output) {
		out, refusal = c.ResumeAlone(now, group, probedUntil)
		return out
	})
	return cmp.Or(err, refusal)
}

// EndAlone implements [election.Core.EndAlone].
func (k *Keeper) EndAlone(ctx context.Context, group, why string) error {
	return k.callGroup(ctx, group, func(now time.Duration, c *election.Core) election.Output { return c.EndAlone(now, group, why) })
}

// SetLinkLost implements [election.Core.SetLinkLost].
func (k *Keeper) SetLinkLost(ctx context.Context, group, reason string) error {
	return k.callGroup(ctx, group, func(now time.Duration, c *election.Core) election.Output { return c.SetLinkLost(now, group, reason) })
}

// SetFaulty implements [election.Core.SetFaulty].
func (k *Keeper) SetFaulty(ctx context.Context, group, reason string) error {
	return k.callGroup(ctx, group, func(now time.Duration, c *election.Core) election.Output { return c.SetFaulty(now, group, reason) })
}

// SuspendAlone implements [election.Core.SuspendAlone].
func (k *Keeper) SuspendAlone(ctx context.Context, group, why string) error {
	return k.callGroup(ctx, group, func(now time.Duration, c *election.Core) election.Output { return c.SuspendAlone(now, group, why) })
}
