package controller

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/spec"
)

const (
	// noGroup is the group in the fence of the VIPs that are between two groups. No group of a file can have this name.
	noGroup = "(none)"
	// maxMove is the longest time for which resets are suppressed for such a VIP. It waits for the lease of its former holder at most.
	maxMove = 30 * time.Second
)

// vipMoves suppresses this host's resets while a VIP changes its group. The roles stay the same then, but the VIP can change its holder.
// In between, the file has its services, but not the VIP itself, and neighbours still send to the former holder. If that is also a real
// server, it keeps the address, and its IPVS may have stopped forwarding.
type vipMoves struct {
	between map[vipKey]time.Time // since when
	due     map[string]bool      // groups whose resets must be suppressed before the fence gets the new addresses
}

// follow records the differences between the groups of the previous file and those of f.
func (m *vipMoves) follow(before, after map[vipKey]string, f *spec.File) {
	if m.between == nil {
		m.between, m.due = make(map[vipKey]time.Time), make(map[string]bool)
	}
	for k, group := range after {
		_, returns := m.between[k]
		if former, was := before[k]; returns || was && former != group {
			m.due[group] = true
			delete(m.between, k)
		}
	}
	for k := range before {
		_, stays := after[k]
		if !stays && slices.ContainsFunc(f.Spec.Services, func(s spec.Service) bool { return s.VIP() == k.Prefix.Addr() }) {
			m.between[k], m.due[noGroup] = time.Now(), true
		}
	}
}

// expire forgets the VIPs that have not returned in time, and reports whether there were any.
func (m *vipMoves) expire() bool {
	n := len(m.between)
	maps.DeleteFunc(m.between, func(_ vipKey, since time.Time) bool { return time.Since(since) > maxMove })
	return len(m.between) < n
}

// guardMoves suppresses the resets that are due, adds the VIPs between groups to addrs, and returns their interfaces.
func (g *vipGroups) guardMoves(addrs map[netip.Addr]string) (interfaces []string) {
	for k := range g.moves.between {
		if _, elsewhere := addrs[k.Prefix.Addr()]; !elsewhere && k.Interface != "" {
			addrs[k.Prefix.Addr()], interfaces = noGroup, append(interfaces, k.Interface)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(g.moves.due)) {
		if group != noGroup {
			g.handover.Hush(group)
		} else if err := errors.Join(g.opts.Fence.Lift(noGroup), g.opts.Fence.Hush(noGroup, maxMove)); err != nil {
			g.log.Warn("connections may be reset while a VIP changes its group", "error", err)
		}
	}
	clear(g.moves.due)
	return interfaces
}
