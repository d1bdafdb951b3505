package lease

import (
	"time"

	"github.com/drover-lb/drover/cluster/election"
)

// Observer receives what the election decides. The goroutine of [Keeper.Run] calls its methods, so they must not block.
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

// Unobserved is the observer of a node that only votes. Other observers can embed it.
type Unobserved struct{}

func (Unobserved) Role(election.RoleChange)       {}
func (Unobserved) Extended(string, time.Duration) {}
func (Unobserved) Event(election.Event)           {}
func (Unobserved) Late(time.Duration)             {}
