package director

import (
	"context"
	"errors"
	"net/netip"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/director/internal/connrecovery"
	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/vipbatch"
)

// The controller finds these methods by type assertions.
var (
	_ controller.Acceptor  = leasedKernel{}
	_ handover.Timer       = leasedKernel{}
	_ conntable.SyncMeter  = leasedKernel{}
	_ conntable.SyncProber = leasedKernel{}
	_ interface {
		FollowsBusyHolder() bool
		Lacks() bool
		Restore([]netip.Addr)
	} = (*connrecovery.Recall)(nil)
)

// PreferLocalRoute calls [kernel.Kernel.PreferLocalRoute] if the wrapped kernel has it.
func (k leasedKernel) PreferLocalRoute(ctx context.Context, a kernel.Held, primary netip.Addr) error {
	if x, ok := k.Kernel.(interface {
		PreferLocalRoute(context.Context, kernel.Held, netip.Addr) error
	}); ok {
		return x.PreferLocalRoute(ctx, a, primary)
	}
	return errors.ErrUnsupported
}

// DeleteAddresses keeps the batches of the wrapped kernel available to [vipbatch.Remove].
func (k leasedKernel) DeleteAddresses(ctx context.Context, addresses []kernel.Held) []error {
	return vipbatch.Remove(ctx, k.Kernel, addresses)
}
