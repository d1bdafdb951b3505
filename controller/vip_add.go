package controller

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/controller/kernel"
)

// settle adds the VIPs of want to their interfaces, starting from the list of addresses in the kernel. It restores VIPs that another
// program has removed, and adds new ones if ready returns true for their address.
func (s *vips) settle(ctx context.Context, want []vipKey, ready func(netip.Addr) bool) {
	if len(want) == 0 {
		return
	}
	for _, k := range want {
		if s.known[k] == nil {
			s.known[k] = &vip{key: k, epoch: 1, mayAccept: s.groups[k] == AnycastGroup}
		}
		s.known[k].standby = !s.active(s.groups[k])
		s.hide(ctx, s.known[k])
	}
	links, missing := s.links(ctx, want)
	addrs, err := s.kernel.Addresses(ctx)
	if err != nil {
		for _, k := range want {
			// VIPs on interfaces stay and are renewed. The state of all others is unknown.
			if v := s.known[k]; !v.held && v.state != directorstatus.VIPLeaving {
				s.setState(v, directorstatus.VIPFailed, err)
			}
		}
		s.log.Error("failed to reconcile the VIPs", "error", err)
		return
	}
	s.setOnHost(addressSet(addrs))
	entries := byAddress(addrs)

	var due []*vip
	leased, configured := s.currentLeases(), s.configuredLinks(links, addrs)
	for _, k := range want {
		v := s.known[k]
		link, ok := links[k.Interface]
		why := missing[k.Interface]
		replaced := errors.Is(why, fs.ErrNotExist) || (ok && link.Index != v.index)
		if v.mayBeOnLink() && v.index != 0 && replaced {
			s.removeFromOldLink(ctx, v)
		}
		if !ok {
			s.recordMissingLink(v, why)
			continue
		}
		s.followSetup(v, link, configured[k.Interface])
		v.index = link.Index
		entry := find(entries[k.Prefix.Addr()], link.Index, k.Prefix)
		if v.standby || v.hidden || !leased(k) {
			s.keepOff(ctx, v, link, entry)
			continue
		}
		if s.mustAdd(v, link, entry, addrs, ready) {
			due = append(due, v)
		}
	}
	s.acquire(ctx, due)
	s.keepHostSource(ctx)
}

func addressSet(list []kernel.Address) map[netip.Addr]bool {
	out := make(map[netip.Addr]bool, len(list))
	for _, a := range list {
		out[a.Prefix.Addr()] = true
	}
	return out
}

// byAddress indexes a listing.
func byAddress(list []kernel.Address) map[netip.Addr][]kernel.Address {
	out := make(map[netip.Addr][]kernel.Address, len(list))
	for _, a := range list {
		out[a.Prefix.Addr()] = append(out[a.Prefix.Addr()], a)
	}
	return out
}

// find returns the entry of an address on an interface. IPv6 has only one entry per address, regardless of the prefix length. For IPv4, the
// entry with the prefix length of p is preferred, and others count only if they are permanent.
func find(addrs []kernel.Address, index int, p netip.Prefix) *kernel.Address {
	var other *kernel.Address
	for i := range addrs {
		a := &addrs[i]
		if a.Index != index || a.Prefix.Addr() != p.Addr() {
			continue
		}
		if a.Prefix == p || p.Addr().Is6() {
			return a
		}
		if a.Lifetime == kernel.Forever {
			other = a
		}
	}
	return other
}

// mustAdd compares a VIP with the listed addresses, and returns whether it must be added to the interface or adopted.
func (s *vips) mustAdd(v *vip, link kernel.Link, entry *kernel.Address, addrs []kernel.Address, ready func(netip.Addr) bool) bool {
	v.carrier = link.Carrier
	_, owned := s.owned[v.key]
	removal := kernel.Removal{Index: link.Index, Addr: v.key.Prefix.Addr()}
	_, gone := s.removedByOthers[removal]
	delete(s.removedByOthers, removal)
	v.uncertain = false
	if v.held && (entry == nil || gone) {
		s.lines.add(slog.LevelWarn, v.key, v.whyRemoved())
		v.held = entry != nil
		v.epoch++
	}
	switch {
	case entry == nil && (!acceptsVIPs(link, addrs) || !v.setupEnds.IsZero()):
		s.setState(v, directorstatus.VIPDown, nil)
		return false
	case entry == nil && !ready(v.key.Prefix.Addr()):
		s.setState(v, directorstatus.VIPWaiting, nil)
		return false
	case entry == nil:
		return true
	case entry.Lifetime == kernel.Forever && !owned && !v.held:
		if entry.Failed {
			s.setState(v, directorstatus.VIPFailed, fmt.Errorf("duplicate address detection has found another holder of %s, or has not finished",
				v.key.Prefix.Addr()))
			return false
		}
		if s.adopts(v, entry, addrs) {
			s.lines.add(slog.LevelWarn, v.key,
				"adopting a VIP that another program has added permanently; it is removed when another director takes over")
			return true
		}
		s.setState(v, directorstatus.VIPStatic, nil)
		return false
	case !v.held, entry.Lifetime == kernel.Forever: // left by a predecessor, or made permanent by another program
		return true
	case !link.Up:
		s.setState(v, directorstatus.VIPDown, nil)
	case v.state == directorstatus.VIPHeld: // a failed renewal stays recorded
	default:
		s.setState(v, directorstatus.VIPHeld, nil)
	}
	return false
}

// adopts reports whether this director adopts a permanent VIP of another program such as keepalived. It does so in a cluster, where a
// second host would answer for the address after a failover. A VIP stays unchanged if removing it would delete the only route of the host
// to a subnet.
func (s *vips) adopts(v *vip, entry *kernel.Address, addrs []kernel.Address) bool {
	if !s.clustered || entry.Prefix != v.key.Prefix {
		return false
	}
	return entry.Prefix.IsSingleIP() || slices.ContainsFunc(addrs, func(a kernel.Address) bool {
		sameSubnet := a.Index == entry.Index && a.Prefix.Masked() == entry.Prefix.Masked()
		return sameSubnet && a.Prefix != entry.Prefix && a.Lifetime == kernel.Forever
	})
}

// acquire adds VIPs to their interfaces, or adopts those that are already there.
func (s *vips) acquire(ctx context.Context, list []*vip) {
	changed := false
	for _, v := range list {
		if _, owned := s.owned[v.key]; !owned {
			s.owned[v.key] = struct{}{}
			changed = true
		}
	}
	switch {
	case changed && s.saveLater:
		s.unsaved = true
	case changed:
		s.save() // before the kernel is changed, so that a successor knows the VIPs in any case
	}
	s.addAll(ctx, list)
}

// addAll adds VIPs in batches, and announces each batch before it adds the next. The caller announces the last one.
func (s *vips) addAll(ctx context.Context, list []*vip) {
	size, unannounced := kernel.BatchSize(len(list)), 0
	for len(list) > 0 {
		if unannounced >= size {
			s.added()
			unannounced = 0
		}
		first, n := list[0].key, 1
		for n < min(size, len(list)) && s.groups[list[n].key] == s.groups[first] && s.lifetime(list[n].key) == s.lifetime(first) {
			n++
		}
		s.addBatch(ctx, list[:n])
		list, unannounced = list[n:], unannounced+n
	}
}

// addBatch adds VIPs that have the same group and lifetime.
func (s *vips) addBatch(ctx context.Context, batch []*vip) {
	group, life := s.groups[batch[0].key], s.lifetime(batch[0].key)
	if !s.leased(group) {
		s.withdrawAll(ctx, batch)
		return
	}
	errs := s.kernel.Renew(ctx, addressesOf(batch), life)
	s.pauses.changed, s.pauses.written = time.Now(), time.Now()
	if !s.leased(group) { // the process may have been suspended since the first check
		s.withdrawAll(ctx, batch)
		return
	}
	for i, v := range batch {
		v.uncertain = errs[i] != nil
		if v.uncertain {
			s.setState(v, directorstatus.VIPFailed, errs[i])
			continue
		}
		v.setLifetime(life)
		v.held = true
		v.epoch++
		s.setState(v, directorstatus.VIPHeld, nil)
	}
}

func addressesOf(list []*vip) []kernel.Held {
	out := make([]kernel.Held, len(list))
	for i, v := range list {
		out[i] = kernel.Held{Index: v.index, Prefix: v.key.Prefix}
	}
	return out
}

// waits reports whether any VIP in keys waits for its services.
func (s *vips) waits(keys []vipKey) bool {
	return slices.ContainsFunc(keys, func(k vipKey) bool {
		v := s.known[k]
		return v == nil || v.state == directorstatus.VIPWaiting
	})
}
