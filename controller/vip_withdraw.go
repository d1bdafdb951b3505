package controller

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/controller/kernel"
)

// releaseUnwanted removes all VIPs that are not in want, which must be sorted.
func (s *vips) releaseUnwanted(ctx context.Context, want []vipKey) {
	wanted := func(k vipKey) bool {
		_, found := slices.BinarySearchFunc(want, k, vipKey.Compare)
		return found
	}
	keys := slices.Collect(maps.Keys(s.owned))
	for k, v := range s.known {
		if _, owned := s.owned[k]; !owned && !wanted(k) {
			if v.state == directorstatus.VIPStatic {
				s.lines.add(slog.LevelInfo, k, "VIP is no longer configured and stays on the interface, as no director has added it")
			}
			s.hide(ctx, v)
			delete(s.known, k)
		}
	}
	slices.SortFunc(keys, vipKey.Compare)
	changed := false
	for _, k := range keys {
		if !wanted(k) {
			changed = s.releaseOwned(ctx, k) || changed
		}
	}
	if changed {
		s.save()
	}
}

// releaseOwned removes a VIP that this director owns, and returns whether it succeeded.
func (s *vips) releaseOwned(ctx context.Context, k vipKey) bool {
	v := s.known[k]
	if v == nil {
		v = &vip{key: k}
		s.known[k] = v
	}
	v.held = false // no longer renewed in any case
	index := v.index
	if index == 0 {
		link, err := s.kernel.Link(ctx, k.Interface)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.setState(v, directorstatus.VIPLeaving, err)
			return false
		}
		index = link.Index
	}
	if index != 0 {
		if err := s.remove(ctx, index, k.Prefix); err != nil {
			s.setState(v, directorstatus.VIPLeaving, err)
			return false
		}
	}
	s.lines.add(slog.LevelInfo, k, "VIP is off the interface")
	delete(s.owned, k)
	delete(s.known, k)
	return true
}

// releaseStandby removes those VIPs in keys that this director may not hold.
func (s *vips) releaseStandby(ctx context.Context, keys []vipKey) {
	leased := s.currentLeases()
	var due []*vip
	for _, k := range keys {
		if v := s.known[k]; v != nil && v.mayRemain() && !leased(k) {
			due = append(due, v)
		} else if v != nil && !s.active(s.groups[k]) {
			v.standby = true
			switch v.state {
			case directorstatus.VIPStatic:
				s.setState(v, directorstatus.VIPStatic, errStatic)
			case directorstatus.VIPWaiting, directorstatus.VIPDown, directorstatus.VIPFailed, directorstatus.VIPHidden:
				// Whatever has kept it off the interface, it is now a standby.
				s.setState(v, directorstatus.VIPStandby, nil)
			default:
			}
		}
	}
	s.withdrawAll(ctx, due)
	for _, k := range keys {
		if v := s.known[k]; v != nil {
			s.hide(ctx, v)
		}
	}
}

// keepOff makes sure that a VIP that this director may not hold is not on the interface.
func (s *vips) keepOff(ctx context.Context, v *vip, link kernel.Link, entry *kernel.Address) {
	v.carrier, v.standby = link.Carrier, true
	delete(s.removedByOthers, kernel.Removal{Index: link.Index, Addr: v.key.Prefix.Addr()})
	_, owned := s.owned[v.key]
	if entry == nil {
		v.uncertain = false
	}
	permanent, ours := entry != nil && entry.Lifetime == kernel.Forever, owned || v.held
	if permanent && (!ours || entry.Prefix != v.key.Prefix) {
		s.setState(v, directorstatus.VIPStatic, errStatic)
		return
	}
	if entry == nil {
		// It may have expired.
		v.held = false
		s.disown(v.key)
		s.setState(v, s.offState(v), s.offError(v))
		return
	}
	unexpected := !v.held && v.state != directorstatus.VIPLeaving
	if s.withdraw(ctx, v) && unexpected {
		s.lines.add(slog.LevelWarn, v.key, "VIP removed from the interface of a standby director")
	}
}

// withdraw removes a VIP that this director may not hold, and returns whether it succeeded. The kernel processes requests in order, so its
// response also completes earlier requests that had failed.
func (s *vips) withdraw(ctx context.Context, v *vip) bool {
	if v.index == 0 {
		return s.recordWithdrawal(v, nil)
	}
	return s.recordWithdrawal(v, s.remove(ctx, v.index, v.key.Prefix))
}

// withdrawAll is withdraw for many VIPs.
func (s *vips) withdrawAll(ctx context.Context, list []*vip) {
	list = slices.DeleteFunc(slices.Clone(list), func(v *vip) bool { return v.index == 0 && s.withdraw(ctx, v) })
	for i, err := range s.kernel.DeleteAddresses(ctx, addressesOf(list)) {
		v := list[i]
		s.recordWithdrawal(v, s.recordRemoval(v.index, v.key.Prefix, err))
	}
}

// recordWithdrawal completes withdraw with the result of the removal.
func (s *vips) recordWithdrawal(v *vip, err error) bool {
	v.held, v.standby = false, true // no longer renewed in any case
	if err != nil {
		v.uncertain = true
		s.setState(v, directorstatus.VIPLeaving, err)
		return false
	}
	v.uncertain = false
	s.disown(v.key)
	s.setState(v, s.offState(v), s.offError(v))
	return true
}

// remove deletes an address, and succeeds if the address does not exist.
func (s *vips) remove(ctx context.Context, index int, p netip.Prefix) error {
	return s.recordRemoval(index, p, s.kernel.DeleteAddress(ctx, index, p))
}

// recordRemoval processes the kernel's response to a removal, and returns nil if the address is absent.
func (s *vips) recordRemoval(index int, p netip.Prefix, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		s.ownRemovals[kernel.Removal{Index: index, Addr: p.Addr()}]++
	}
	return err
}

// leaving reports whether an address has yet to be removed.
func (s *vips) leaving(a netip.Addr) bool {
	for k, v := range s.known {
		if k.Prefix.Addr() == a && v.state == directorstatus.VIPLeaving {
			return true
		}
	}
	return false
}

// offState returns the state of a VIP that is off its interface as intended.
func (s *vips) offState(v *vip) directorstatus.VIPState {
	if v.hidden {
		return directorstatus.VIPHidden
	}
	return directorstatus.VIPStandby
}

// offError returns an error if this director should hold a VIP that is off its interface.
func (s *vips) offError(v *vip) error {
	if s.active(s.groups[v.key]) && !v.hidden {
		return errLeaseEnded
	}
	return nil
}

func (s *vips) disown(k vipKey) {
	if _, owned := s.owned[k]; owned {
		delete(s.owned, k)
		s.unsaved = true
	}
}

// hide removes a VIP from its interface while this host continues to serve it. A program that advertises the addresses of this host then
// withdraws the route, and packets on their way still reach the real servers. Once the address is back on the interface or no longer
// served, hide undoes that.
func (s *vips) hide(ctx context.Context, v *vip) {
	a, on := v.key.Prefix.Addr(), s.groups[v.key] == AnycastGroup && s.active(AnycastGroup)
	want := on && s.hides(a)
	if !want {
		v.hidden = false
	}
	needed := on && !v.held // the host must accept its packets until the address is back
	mustStop := !want && v.mayAccept && !needed
	if want == v.hidden && !mustStop {
		return
	}
	if err := s.kernel.Accept(ctx, a, want); err != nil {
		s.log.Warn("VIP cannot be served without being on an interface", "vip", a, "error", err)
		return
	}
	v.hidden, v.mayAccept = want, want
}
