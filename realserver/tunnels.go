package realserver

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/admin"
)

// TunnelReport is the result of [Decapsulator.Apply].
type TunnelReport struct {
	Failed  map[netip.Addr]error // VIPs whose packets are not accepted
	Err     error                // failures that leave the tunnels usable
	Changes []string             // what was added or removed
	Repairs []string             // changes by other programs that were reverted
	Fitted  admin.FittedMTU
}

// Decapsulator maintains the devices and settings with which this host accepts tunnels.
type Decapsulator interface {
	// Apply sets up t, and removes everything else that it, or an earlier process, has set up.
	Apply(t *agentconf.Tunnels) TunnelReport
}

// applyTunnels sets up tunnels, and records the results. If t is nil, the tunnels of a predecessor stay until the directors are known.
func (a *Agent) applyTunnels(t *agentconf.Tunnels) {
	if a.opts.Tunnels == nil || t == nil {
		return
	}
	a.tunnels = a.opts.Tunnels.Apply(t)
	for _, vip := range slices.SortedFunc(maps.Keys(a.tunnels.Failed), netip.Addr.Compare) {
		if err := a.tunnels.Failed[vip]; slices.Contains(a.cfg.PendingTunnels, vip) {
			a.tunnels.Err = errors.Join(a.tunnels.Err, fmt.Errorf("the new tunnel for %s does not work: %w", vip, err))
			delete(a.tunnels.Failed, vip)
		}
	}
	for _, text := range a.tunnels.Changes {
		a.log.Info("tunnels changed", "change", text)
	}
	for _, text := range a.tunnels.Repairs {
		a.repairs = addRepair(a.repairs, netip.Addr{}, text, time.Now())
		a.log.Warn("tunnel was changed by another program; restored", "change", text)
	}
	a.report("tunnels", "failed to maintain the tunnels", a.tunnels.Err)
	for _, v := range a.order() {
		a.report("tunnel "+v.addr.String(), "failed to set up the tunnel of a VIP", a.tunnels.Failed[v.addr], "address", v.addr)
	}
}

// state returns the phase of a VIP and its reason, including the state of its tunnels.
func (a *Agent) state(v *vip) (Phase, string) {
	if err := a.tunnels.Failed[v.addr]; err != nil && v.bound {
		return Failed, fmt.Sprintf("the tunnel does not work: %v", err)
	}
	return v.phase, v.reason
}
