package realserver

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/realserver/kernel"
)

// dropUnwanted removes the VIPs and the interface that the agent has added and that are no longer configured, in reverse order.
func (a *Agent) dropUnwanted(snap *kernel.Snapshot) {
	err := a.release(func(saved savedVIP) bool {
		v := a.vips[saved.Address]
		if v != nil && saved.Device == a.cfg.Device {
			return false
		}
		// When VIPs move to another device, each stays on the old one until it is bound to the new one.
		return v == nil || v.phase != Failed
	})
	a.report("release", "failed to remove VIPs that are no longer configured", err)
	old := a.store.Dummy
	if old != "" && old != a.cfg.Device && !slices.ContainsFunc(a.store.VIPs, func(v savedVIP) bool { return v.Device == old }) {
		a.report("dummy", "failed to remove the interface that is no longer configured", a.removeDummy(snap))
	}
	a.report("state", "failed to save the state", a.store.save())
}

// release removes the recorded VIPs that pick selects, if the agent has added them, in reverse order, and deletes their records.
func (a *Agent) release(pick func(savedVIP) bool) error {
	var errs []error
	done := make(map[savedVIP]bool)
	for _, saved := range slices.Backward(a.store.VIPs) {
		if !pick(saved) {
			continue
		}
		if saved.Ours {
			if err := a.opts.Kernel.RemoveAddress(saved.Device, netip.PrefixFrom(saved.Address, saved.Address.BitLen())); err != nil {
				errs = append(errs, err)
				continue
			}
			a.log.Info("VIP released", "address", saved.Address, "interface", saved.Device)
		}
		done[saved] = true
	}
	if len(done) > 0 {
		a.store.forget(func(v savedVIP) bool { return done[v] })
	}
	return errors.Join(errs...)
}

// KeepAtStop makes the agent keep its VIPs and settings when it stops, regardless of its configuration. During a shutdown of the host,
// programs that stop later need the VIPs to close their connections. It is safe for concurrent use.
func (a *Agent) KeepAtStop() { a.keeps.Store(true) }

// stop releases or keeps the VIPs and settings, depending on the configuration.
func (a *Agent) stop() error {
	if a.cfg == nil {
		a.applyConfig()
	}
	if a.cfg.OnStop == agentconf.Keep || a.keeps.Load() {
		a.log.Info("stopped; VIPs and settings are kept", "vips", len(a.store.VIPs))
		return nil
	}
	a.applyTunnels(&agentconf.Tunnels{})
	errs := []error{a.tunnels.Err, a.release(func(savedVIP) bool { return true })}
	if snap, err := a.opts.Kernel.Snapshot(); err != nil {
		errs = append(errs, err)
	} else if err := a.removeDummy(snap); err != nil {
		errs = append(errs, err)
	}
	// The settings keep this host silent as long as it has a VIP.
	if !a.store.ours(isIPv4) {
		changes, err := a.opts.Sysctls.Restore()
		for _, c := range changes {
			a.logChange(c, true)
		}
		errs = append(errs, err)
	}
	errs = append(errs, a.store.remove())
	return errors.Join(errs...)
}
