package realserver

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/realserver/kernel"
)

// device creates the dummy interface if one is configured and missing.
func (a *Agent) device(snap *kernel.Snapshot) error {
	name := a.cfg.Device
	err := func() error {
		l, there := snap.Links[name]
		switch {
		case name == agentconf.Loopback && !there:
			return errors.New("interface lo does not exist")
		case name == agentconf.Loopback:
			return nil
		case there && l.Type != "dummy":
			return fmt.Errorf("interface %q exists and is of type %s: choose another name for the dummy interface", name, l.Type)
		case there:
			return nil
		}
		again := a.store.Dummy == name
		if a.store.Dummy != "" && !again {
			// The old device is removed after its VIPs; the state file has room for only one.
			if err := a.removeDummy(snap); err != nil {
				return err
			}
		}
		a.store.setDummy(name)
		if err := a.store.save(); err != nil {
			return err
		}
		if err := a.opts.Kernel.AddDummy(name); err != nil {
			return err
		}
		if again {
			a.log.Warn("interface was removed by another program; restored", "interface", name)
		} else {
			a.log.Info("interface made", "interface", name)
		}
		return nil
	}()
	a.report("device", "failed to create the interface for the VIPs", err, "interface", name)
	return err
}

// removeDummy removes the interface that the agent created, including its VIPs.
func (a *Agent) removeDummy(snap *kernel.Snapshot) error {
	name := a.store.Dummy
	if name == "" {
		return nil
	}
	if _, there := snap.Links[name]; there {
		if err := a.opts.Kernel.RemoveDummy(name); err != nil {
			return err
		}
		a.log.Info("interface removed", "interface", name)
	}
	a.store.setDummy("")
	a.store.forget(func(v savedVIP) bool { return v.Device == name })
	return a.store.save()
}

// findOtherDevices records VIPs that other programs have added to other interfaces, where this host may answer for them.
func (a *Agent) findOtherDevices(snap *kernel.Snapshot) {
	now := make(map[netip.Addr]map[string]bool)
	for _, at := range snap.Addresses {
		v := a.vips[at.Prefix.Addr()]
		if v == nil || at.Device == a.cfg.Device {
			continue
		}
		if known, _ := a.store.find(v.addr, at.Device); known {
			continue // the VIP is moving between devices
		}
		if now[v.addr] == nil {
			now[v.addr] = make(map[string]bool)
		}
		now[v.addr][at.Device] = snap.Links[at.Device].Answers
	}
	for _, v := range a.order() {
		here := now[v.addr]
		for _, dev := range slices.Sorted(maps.Keys(here)) {
			if was, known := v.elsewhere[dev]; known && was == here[dev] {
				continue
			}
			if here[dev] && a.directed {
				a.log.Info("this host's director has the VIP", "address", v.addr, "interface", dev)
			} else if here[dev] {
				a.log.Warn("VIP is also on another interface, where this host answers for it", "address", v.addr, "interface", dev)
			} else {
				a.log.Info("VIP is also on another interface, which does not answer ARP requests", "address", v.addr, "interface", dev)
			}
			v.verdicts = nil
			v.retry()
		}
		for _, dev := range slices.Sorted(maps.Keys(v.elsewhere)) {
			if _, still := here[dev]; !still {
				a.log.Info("VIP is no longer on the other interface", "address", v.addr, "interface", dev)
				v.verdicts = nil
				v.retry()
			}
		}
		v.elsewhere, v.own = here, ""
		for dev := range here {
			if a.only(snap, v.addr, dev) {
				v.own = dev
			}
		}
	}
}

// only reports whether the VIP is the only address of its family on a device, not counting other VIPs.
func (a *Agent) only(snap *kernel.Snapshot, vip netip.Addr, device string) bool {
	return !slices.ContainsFunc(snap.Addresses, func(at kernel.Address) bool {
		other := at.Prefix.Addr()
		isOwn := other != vip && a.vips[other] == nil && !other.IsLinkLocalUnicast()
		return isOwn && at.Device == device && other.BitLen() == vip.BitLen()
	})
}

// held reports whether the director of this host has a VIP on an interface on which it must answer.
func (a *Agent) held(v *vip) bool {
	if !a.directed {
		return false
	}
	for _, answers := range v.elsewhere {
		if answers {
			return true
		}
	}
	return false
}
