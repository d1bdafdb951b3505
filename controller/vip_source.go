package controller

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/kernel"
)

// IPVS also balances the connections that programs on the active director open to a VIP. Their source is the VIP itself, which every real
// server has too, so no reply returns. The exception is an IPv4 VIP with the prefix length of the host's subnet: it is a secondary address,
// and the kernel uses the primary one as the source. This file keeps it that way, without adding anything that could outlive the VIP.

// awaitPrimary is how long a director looks often for the address of the host, after a VIP has become the first one of its subnet.
const awaitPrimary = 10 * time.Second

// balancedInSubnet returns the keys of [spec.File.BalancedInSubnet].
func balancedInSubnet(f *spec.File) (out []vipKey) {
	for _, v := range f.BalancedInSubnet() {
		out = append(out, vipKey{Prefix: v.Prefix, Interface: f.ArrivalInterface(&v)})
	}
	return out
}

// keepHostSource makes the address of the host the source of its connections to the VIPs in [vips.inSubnet] that it holds.
func (s *vips) keepHostSource(ctx context.Context) {
	var held []*vip
	for _, k := range s.inSubnet {
		if v := s.known[k]; v != nil && v.held {
			held = append(held, v)
		}
	}
	if len(held) == 0 {
		return
	}
	addrs, err := s.kernel.Addresses(ctx)
	if err != nil {
		return // the next pass reports it
	}
	entries, own := byAddress(addrs), s.hostAddresses(addrs)
	for _, v := range held {
		copies := entries[v.key.Prefix.Addr()]
		entry := find(copies, v.index, v.key.Prefix)
		host, found := own[kernel.Held{Index: v.index, Prefix: v.key.Prefix.Masked()}]
		switch {
		case entry == nil:
		case !found: // the network of the host may be restarting, and new addresses cause no notification
			if time.Since(v.lastSecondary) < awaitPrimary {
				s.recheck()
			}
		case !entry.Secondary:
			s.demote(ctx, v)
		default:
			v.lastSecondary = time.Now()
			if len(copies) > 1 && !host.Secondary { // the agent of this host has it on the loopback interface
				s.preferLocalRoute(ctx, v, host.Prefix.Addr())
			}
		}
	}
}

// losesPrimary reports whether the removal of addresses may have made a VIP the primary address of its subnet.
func (s *vips) losesPrimary(removed map[kernel.Removal]bool) bool {
	for r := range removed {
		if slices.ContainsFunc(s.inSubnet, func(k vipKey) bool { return k.Prefix.Contains(r.Addr) }) {
			return true
		}
	}
	return false
}

// hostAddresses returns the first address of each interface and subnet that is not a VIP.
func (s *vips) hostAddresses(addrs []kernel.Address) map[kernel.Held]kernel.Address {
	isVIP := make(map[netip.Prefix]bool, len(s.known))
	for k := range s.known {
		isVIP[k.Prefix] = true
	}
	out := make(map[kernel.Held]kernel.Address)
	for _, a := range slices.Backward(addrs) {
		if !isVIP[a.Prefix] {
			out[kernel.Held{Index: a.Index, Prefix: a.Prefix.Masked()}] = a
		}
	}
	return out
}

// demote adds a VIP again that has become the primary address of its subnet, and thus the source of all connections of the host. That
// happens if the host's own address is removed and returns.
func (s *vips) demote(ctx context.Context, v *vip) {
	if !s.promotes { // the kernel might remove the address of the host too
		return
	}
	if err := s.remove(ctx, v.index, v.key.Prefix); err != nil {
		s.lines.add(slog.LevelWarn, v.key, "VIP stays the primary address of its subnet", "error", err)
		return
	}
	s.addAll(ctx, []*vip{v})
	s.recheck() // for its local route, and for another VIP that the kernel may have promoted
}

func (s *vips) preferLocalRoute(ctx context.Context, v *vip, primary netip.Addr) {
	err := s.kernel.PreferLocalRoute(ctx, kernel.Held{Index: v.index, Prefix: v.key.Prefix}, primary)
	if err != nil {
		s.log.Debug("programs on this host cannot use the VIP", "error", err)
	}
}
