package server

import (
	"context"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/shortcut"
)

// Released interfaces cannot grow, so safeguards find these methods by type assertions. A changed signature would silently disable them.
var (
	_ interface {
		controller.Acceptor
		handover.Timer
		conntable.SyncMeter
		conntable.SyncProber
		conntable.OriginLister
		OrdinaryWrites() uint64
		DeleteAddresses(context.Context, []kernel.Held) []error
		PreferLocalRoute(context.Context, kernel.Held, netip.Addr) error
	} = shortcut.Kernel{} // and so the *kernel.Kernel in it
	_ interface {
		Err() error
		SetHold(time.Duration) error
	} = shortcut.Fence{}
)
