package realserver

import (
	"context"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/realserver/kernel"
)

// Resume adopts the VIPs that an earlier process has left on this host, until Set names others, and checks them once, as Run does. So Status
// includes them before the directors have sent the configured VIPs. Use it for a configuration without VIPs, and call it before Run. It
// returns an error if the state file cannot be read.
//
// If no process has left any VIPs, as after a reboot, it binds the remembered ones, and passes director to [Agent.SetDirector].
func (a *Agent) Resume(ctx context.Context, remembered []netip.Addr, director bool) error {
	var err error
	if a.store, err = openStore(a.opts.State); err != nil {
		return err
	}
	var vips []netip.Addr
	for _, saved := range a.store.VIPs {
		if !slices.Contains(vips, saved.Address) {
			vips = append(vips, saved.Address)
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	switch {
	case len(vips) > 0:
		director = a.sharedWithDirector()
		a.log.Info("adopted the VIPs of the previous process", "vips", vips)
	case len(remembered) > 0:
		vips = remembered
		a.log.Info("using the remembered VIPs until a director announces the current ones", "vips", vips)
	default:
		return nil
	}
	next := *a.next
	next.VIPs = vips
	a.Set(&next)
	if director {
		a.SetDirector(true)
	}
	a.applyConfig()
	a.pass(ctx)
	return nil
}

// sharedWithDirector reports whether a VIP is on its device and also on another one, where this host answers for it. An agent leaves it there
// only if the host's director holds it: see SetDirector.
func (a *Agent) sharedWithDirector() bool {
	snap, err := a.opts.Kernel.Snapshot()
	if err != nil {
		return false // the pass logs the error
	}
	here := make(map[netip.Addr]bool)
	for _, at := range snap.Addresses {
		if known, _ := a.store.find(at.Prefix.Addr(), at.Device); known {
			here[at.Prefix.Addr()] = true
		}
	}
	return slices.ContainsFunc(snap.Addresses, func(at kernel.Address) bool {
		known, _ := a.store.find(at.Prefix.Addr(), at.Device)
		return !known && here[at.Prefix.Addr()] && snap.Links[at.Device].Answers
	})
}
