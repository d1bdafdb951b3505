package shortcut

import (
	"context"
	"math"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/fence"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/ipvs"
)

// Kernel is a kernel whose changes apply to a shortcut before they return, and whose listings include the shortcut's packets.
type Kernel struct {
	*kernel.Kernel
	Shortcut *Shortcut
}

// Services lists the table.
func (k Kernel) Services(ctx context.Context) ([]ipvs.ServiceEntry, error) {
	listing := k.Shortcut.counters.Load().BeginListing()
	services, err := k.Kernel.Services(ctx)
	listing.Add(services)
	return services, err
}

// Apply changes the table.
func (k Kernel) Apply(ctx context.Context, commands []ipvs.Command) []error {
	errs := k.Kernel.Apply(ctx, commands)
	k.Shortcut.Invalidate()
	k.Shortcut.counters.Load().Applied(commands, errs)
	return errs
}

// Tell sends connections to backup daemons, which changes them on this host if own is set.
func (k Kernel) Tell(ctx context.Context, d ipvs.Daemon, list []ipvs.Synced, own bool) error {
	if own {
		defer k.Shortcut.Invalidate()
	}
	return k.Kernel.Tell(ctx, d, list, own)
}

// Fence is a fence whose state also applies to a shortcut, whose program runs before the fence's. Each method restricts the shortcut before
// the fence, and opens it afterwards. Packets that the fence accepts without a lease take the usual path, unless their VIP is anycast.
type Fence struct {
	*fence.Fence
	Shortcut *Shortcut
}

// Set is [fence.Fence.Set].
func (f Fence) Set(interfaces []string, groups map[netip.Addr]string) error {
	f.Shortcut.gate.setGuarded(groups)
	defer f.Shortcut.Invalidate() // from then on, only packets that pass the new fence complete a slot
	return f.Fence.Set(interfaces, groups)
}

// Extend is [fence.Fence.Extend].
func (f Fence) Extend(group string, until time.Duration) error {
	return f.change(group, until, func() error { return f.Fence.Extend(group, until) })
}

// Drop is [fence.Fence.Drop].
func (f Fence) Drop(group string) error {
	return f.change(group, 0, func() error { return f.Fence.Drop(group) })
}

// Relay is [fence.Fence.Relay].
func (f Fence) Relay(group string, d time.Duration) error {
	return f.change(group, ifAnycast(group, fence.Now()+d), func() error { return f.Fence.Relay(group, d) })
}

// Lift is [fence.Fence.Lift].
func (f Fence) Lift(group string) error {
	return f.change(group, ifAnycast(group, math.MaxInt64), func() error { return f.Fence.Lift(group) })
}

// change applies a change to the fence, after which the shortcut may forward the packets of a group until a time.
func (f Fence) change(group string, until time.Duration, apply func() error) error {
	f.Shortcut.fencing.Lock()
	defer f.Shortcut.fencing.Unlock()
	f.Shortcut.gate.limitLease(group, until)
	err := apply()
	if err == nil {
		f.Shortcut.SetLease(group, until)
	}
	return err
}

func ifAnycast(group string, until time.Duration) time.Duration {
	if group == controller.AnycastGroup {
		return until
	}
	return 0
}
