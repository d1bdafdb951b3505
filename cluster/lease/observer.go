package lease

import (
	"context"
	"time"

	"github.com/drover-lb/drover/cluster/election"
)

// Observer receives what the election decides. The goroutine of [Keeper.RunWith] calls its methods, so they must not block.
type Observer interface {
	// Role is called for every change of this node's role, in order. After Yielding, the keeper waits for [Keeper.Yielded].
	Role(election.RoleChange)
	// Extended is called when a lease was acquired or extended until a time of Now. For a new lease, it is called before Role.
	Extended(group string, until time.Duration)
	// Event is called for events of interest to operators.
	Event(election.Event)
	// Late is called if the goroutine was scheduled more than a quarter of the lease too late, because the process was stopped or the CPU
	// is overloaded.
	Late(by time.Duration)
}

// RunWith is like [Keeper.Run], and passes the decisions to o. An observer can thus be built from parts that use the keeper.
func (k *Keeper) RunWith(ctx context.Context, o Observer) error {
	k.opts.Role, k.opts.Extended, k.opts.Event, k.opts.Late = o.Role, o.Extended, o.Event, o.Late
	return k.Run(ctx)
}
