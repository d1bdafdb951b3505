package director

import (
	"net/netip"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/director/internal/recall"
	"github.com/drover-lb/drover/internal/controller/conntable"
)

// The controller finds these methods by type assertions.
var (
	_ controller.Acceptor = leasedKernel{}
	_ handover.Timer      = leasedKernel{}
	_ conntable.SyncMeter = leasedKernel{}
	_ interface {
		Lacks() bool
		Restore([]netip.Addr)
	} = (*recall.Recall)(nil)
)
