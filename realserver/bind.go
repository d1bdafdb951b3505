package realserver

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/realserver/kernel"
)

// bind adds missing VIPs to the device and removes those that must not be there.
func (a *Agent) bind(snap *kernel.Snapshot) {
	device := a.cfg.Device
	have := make(map[netip.Addr]netip.Prefix) // the address without a netmask, if the device has both
	for _, at := range snap.Addresses {
		if _, there := have[at.Prefix.Addr()]; at.Device == device && (!there || at.Prefix.IsSingleIP()) {
			have[at.Prefix.Addr()] = at.Prefix
		}
	}
	var add []*vip
	for _, v := range a.order() {
		at, there := have[v.addr]
		known, _ := a.store.find(v.addr, device)
		if there && !known {
			a.store.record(savedVIP{Address: v.addr, Device: device})
			a.log.Info("VIP already exists on the interface; it will remain when the agent stops", "address", v.addr, "interface", device)
		}
		phase, why := a.obstacle(v)
		switch {
		case phase != Pending:
			a.retreat(v, phase, why)
			if there {
				a.unbind(v, at)
			}
			v.bound = false
		case there && at.IsSingleIP():
			v.bound = true
		case !due(v.bindAt):
			v.bound = false
		default:
			if !known && !there {
				a.store.record(savedVIP{Address: v.addr, Device: device, Ours: true})
			}
			add = append(add, v)
		}
	}
	if err := a.store.save(); err != nil {
		for _, v := range add {
			v.phase, v.reason, v.bound = Failed, err.Error(), false
		}
		return
	}
	for _, v := range add {
		_, wide := have[v.addr]
		a.addVIP(v, wide)
	}
	a.narrow(snap)
}

// obstacle returns why a VIP must not be on the device now, and the resulting phase.
func (a *Agent) obstacle(v *vip) (Phase, string) {
	for _, dev := range slices.Sorted(maps.Keys(v.elsewhere)) {
		if v.elsewhere[dev] && !a.directed {
			if dev == v.own {
				return Answered, fmt.Sprintf("%s is the address of this host on %s: a VIP must be an address that no host uses; "+
					"remove it from vips", v.addr, dev)
			}
			return Answered, fmt.Sprintf("%s is on %s as well, where this host answers for it: remove it there (ip address del %s dev %s), "+
				"unless a director on this host holds it; in that case, add this agent to the director's cluster", v.addr, dev, v.addr, dev)
		}
	}
	if v.addr.Is6() {
		return Pending, ""
	}
	if a.settings != nil {
		return Failed, "kernel settings are not applied: " + a.settings.Error()
	}
	if a.answering != "" {
		return Answered, a.answering
	}
	return Pending, ""
}

// addVIP adds a VIP to the device. wide is set if the device has it already, with the netmask of a subnet.
func (a *Agent) addVIP(v *vip, wide bool) {
	device := a.cfg.Device
	if err := a.opts.Kernel.AddAddress(device, v.addr); err != nil {
		v.phase, v.reason, v.bound = Failed, err.Error(), false
		a.report("bind "+v.addr.String(), "failed to bind VIP", err, "address", v.addr)
		return
	}
	a.report("bind "+v.addr.String(), "failed to bind VIP", nil, "address", v.addr)
	if wide {
		a.log.Info("VIP bound in addition to the same address with a netmask", "address", v.addr, "interface", device)
	} else if v.bound {
		text := fmt.Sprintf("%s was removed from %s by another program, and restored", v.addr, device)
		a.repairs = addRepair(a.repairs, v.addr, text, time.Now())
		a.log.Warn("VIP was removed by another program; restored", "address", v.addr, "interface", device)
	} else {
		a.log.Info("VIP bound", "address", v.addr, "interface", device)
	}
	v.bound = true
	v.verdicts, v.proveAt = nil, time.Time{}
}

// narrow removes VIPs that another program has added to the device with the netmask of a subnet. In that case the kernel treats all
// addresses of the subnet as local, so this host cannot reach them. The VIP itself is already bound as a single address at this point.
func (a *Agent) narrow(snap *kernel.Snapshot) {
	for _, at := range snap.Addresses {
		v := a.vips[at.Prefix.Addr()]
		isBound := v != nil && v.bound
		if !isBound || at.Device != a.cfg.Device || at.Prefix.IsSingleIP() {
			continue
		}
		err := a.opts.Kernel.RemoveAddress(at.Device, at.Prefix)
		a.report("narrow "+at.Prefix.String(), "failed to correct the netmask of the VIP", err, "address", at.Prefix, "interface", at.Device)
		if err == nil {
			text := fmt.Sprintf("%s on %s made its subnet unreachable from this host; corrected to /%d", at.Prefix, at.Device, v.addr.BitLen())
			a.repairs = addRepair(a.repairs, v.addr, text, time.Now())
			a.log.Warn("VIP had the netmask of a subnet, which made that subnet unreachable; corrected",
				"address", at.Prefix, "interface", at.Device)
		}
	}
}

// retreat records that a VIP cannot be used, or no longer.
func (a *Agent) retreat(v *vip, phase Phase, why string) {
	if phase == Answered && (v.phase != Answered || v.reason != why) {
		a.log.Error("VIP will be removed: this host would answer for it", "address", v.addr, "why", why)
	}
	v.phase, v.reason = phase, why
	v.verdicts = nil
}

// unbind removes a VIP from the device if the agent has added it.
func (a *Agent) unbind(v *vip, at netip.Prefix) {
	if _, ours := a.store.find(v.addr, a.cfg.Device); !ours {
		return
	}
	err := a.opts.Kernel.RemoveAddress(a.cfg.Device, at)
	a.report("unbind "+v.addr.String(), "failed to remove the VIP", err, "address", v.addr)
	if err == nil {
		a.log.Warn("VIP removed", "address", v.addr, "interface", a.cfg.Device)
		v.bound = false
	}
}
