package controller

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/handover"
)

// leavingGroup is always blocked. It has the VIPs that are still on this host, but in no group: if the process stops before it has removed
// one, no lease would keep the host from answering for it. No group of a file can have this name.
const leavingGroup = "(leaving)"

// blockGroup makes the kernel drop all packets for the VIPs of a group.
func (g *vipGroups) blockGroup(group string) {
	if g.opts.Fence != nil {
		g.recordFenceResult(group, g.opts.Fence.Drop(group))
		delete(g.lifted, group)
	}
}

// recordFenceResult records whether a group could be blocked.
func (g *vipGroups) recordFenceResult(group string, err error) {
	if err == nil {
		delete(g.dropErrs, group)
		return
	}
	if fmt.Sprint(err) != fmt.Sprint(g.dropErrs[group]) {
		g.log.Error("the kernel does not guard the leases of a group", "group", group, "error", err)
	}
	g.dropErrs[group] = err
}

// fenceError returns the current errors of the fence.
func (g *vipGroups) fenceError() error {
	errs := []error{g.fenceErr}
	for _, group := range slices.Sorted(maps.Keys(g.dropErrs)) {
		errs = append(errs, g.dropErrs[group])
	}
	return errors.Join(errs...)
}

// fenceRuns reports whether the fence is known to run on all interfaces. It may have checked that since the last pass.
func (g *vipGroups) fenceRuns() bool { return g.opts.Fence != nil && g.opts.Fence.Err() == nil }

// fencedInterface returns the interface on which the packets for a VIP arrive; "" if it is unknown.
func fencedInterface(f *spec.File, k vipKey, group string) string {
	if group == AnycastGroup {
		return f.Director.Interface
	}
	return k.Interface
}

// leavingVIPs returns the addresses that this director has yet to remove because the file no longer has them, sorted, with the interfaces
// on which their packets arrive.
func (g *vipGroups) leavingVIPs() (out []vipKey) {
	for k := range g.vips.owned {
		_, wanted := g.vips.groups[k]
		if wanted || slices.ContainsFunc(g.keys, func(x vipKey) bool { return x.Prefix.Addr() == k.Prefix.Addr() }) {
			continue
		}
		if k.Interface == spec.Loopback {
			k.Interface = g.file.Director.Interface
		}
		if _, err := g.kernel.Link(context.Background(), k.Interface); !errors.Is(err, fs.ErrNotExist) {
			out = append(out, k)
		}
	}
	slices.SortFunc(out, vipKey.Compare)
	return out
}

// attachFence keeps the fence attached, and its addresses up to date.
func (g *vipGroups) attachFence() {
	if g.opts.Fence == nil {
		return
	}
	var err error
	ended, leaving := g.endMoves(), g.leavingVIPs()
	if g.fenced && !ended && slices.Equal(leaving, g.blocked) {
		g.await(func() { err = g.opts.Fence.Repair() })
	} else {
		var names []string
		addrs := make(map[netip.Addr]string, len(g.keys))
		for _, k := range g.keys {
			addrs[k.Prefix.Addr()] = g.vips.groups[k]
			if name := fencedInterface(g.file, k, g.vips.groups[k]); name != "" {
				names = append(names, name)
			}
		}
		if g.active(AnycastGroup) {
			g.acceptAnycast() // first, because new groups are blocked
		}
		g.handover.KeepRelays(context.Background(), addrs)
		names = append(names, g.guardMoves(addrs)...)
		for _, k := range leaving {
			addrs[k.Prefix.Addr()], names = leavingGroup, append(names, k.Interface)
			if _, moves := g.moves.between[k.Prefix.Addr()]; moves {
				g.moves.due[noGroup] = true // the fence forgets a group without addresses, and blocks it when it returns
			}
		}
		slices.Sort(names)
		names = slices.Compact(names)
		g.await(func() { err = g.opts.Fence.Set(names, addrs) })
		g.fenced, g.blocked = err == nil, leaving
		if err == nil && !g.resetsSuppressed { // a predecessor may have been killed while active
			g.resetsSuppressed = true
			for _, group := range g.groups {
				g.handover.Hush(group)
			}
		}
	}
	if fmt.Sprint(err) != fmt.Sprint(g.fenceErr) {
		if err != nil {
			g.log.Error("lease fencing is unavailable on some interfaces; only the lifetime of the VIPs limits them there", "error", err)
		} else {
			g.log.Info("recovered: lease fencing is active on all interfaces")
		}
	}
	g.fenceErr = err
}

// updateFence updates the fence for standby groups: it accepts all packets for those that are off the interfaces and that the table
// would not forward again, and blocks the others. While the controller stops, a lifted group stays lifted.
func (g *vipGroups) updateFence() {
	if g.opts.Fence == nil {
		return
	}
	for _, group := range g.groups {
		if g.active(group) {
			delete(g.lifted, group)
			delete(g.dropErrs, group)
			continue
		}
		if g.handover.Relays(group) {
			delete(g.lifted, group)
			continue
		}
		if g.stopping && g.lifted[group] { // its VIPs cannot return, but releaseAll forgets that they are off
			continue
		}
		off := !g.awaitsBackup[group]
		for _, k := range g.keysIn(group) {
			v := g.vips.known[k]
			off = off && v != nil && v.off() && !g.table.rebalances(k.Prefix.Addr())
		}
		was, known := g.lifted[group]
		if known && was == off {
			continue
		}
		var err error
		if off {
			err = g.opts.Fence.Lift(group)
		} else {
			err = g.opts.Fence.Drop(group)
		}
		if g.recordFenceResult(group, err); err != nil {
			continue
		}
		g.lifted[group] = off
	}
}

// acceptAnycast accepts packets for the anycast VIPs without a deadline, but drops ARP requests and neighbour solicitations for them.
// Routers have a route; a host that resolved the address on the network would always use the same director.
func (g *vipGroups) acceptAnycast() {
	if g.opts.Fence != nil && g.file.HasAnycast() {
		g.recordFenceResult(AnycastGroup, g.opts.Fence.Relay(AnycastGroup, math.MaxInt64/2))
	}
}

// handoverFence returns the fence for package handover; nil if there is none.
func (g *vipGroups) handoverFence() handover.Fence {
	if g.opts.Fence == nil {
		return nil
	}
	return servicesFence{g.opts.Fence, g.floats}
}

// floats reports whether a group has VIPs, but no services.
func (g *vipGroups) floats(group string) bool {
	vips := make(map[netip.Addr]bool)
	for _, k := range g.keysIn(group) {
		vips[k.Prefix.Addr()] = true
	}
	return len(vips) > 0 && !slices.ContainsFunc(g.file.Spec.Services, func(s spec.Service) bool {
		return vips[s.VIP()] || !s.VIP().IsValid() // a service by the user's own mark may belong to any VIP
	})
}

// servicesFence suppresses resets only for groups with services. The clients of a floating address need the resets to learn that their
// connections have ended.
type servicesFence struct {
	Fence
	floats func(group string) bool
}

// Hush implements [handover.Fence].
func (f servicesFence) Hush(group string, d time.Duration) error {
	if f.floats(group) {
		return nil
	}
	return f.Fence.Hush(group, d)
}
