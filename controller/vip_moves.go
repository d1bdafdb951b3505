package controller

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
)

const (
	// noGroup is the group of the VIPs that are between two groups. No group of a file can have this name.
	noGroup = "(none)"
	// maxMove limits the suppression of resets after the last VIP has left its group. It may have been removed for good.
	maxMove = 30 * time.Second
)

// vipMoves suppresses this host's resets while a VIP changes its group. The roles stay the same then, but the VIP can change its holder.
// In between, the file has its services, but not the VIP itself, and neighbours still send to the former holder. If that is also a real
// server, it keeps the address, and its IPVS may have stopped forwarding. The same applies to a former holder that starts while a VIP is
// withheld, or without the specification.
type vipMoves struct {
	last    map[netip.Addr]vipPlace // the VIPs of the last file with a specification; nil before the first
	between map[netip.Addr]vipPlace // those that have left their group
	due     map[string]bool         // groups whose resets must be suppressed before the fence gets the new addresses
}

// vipPlace is where the fence guards a VIP.
type vipPlace struct {
	group, link string
	left        time.Time // when it has left the group
}

// follow records the differences between the last file and f.
func (m *vipMoves) follow(f *spec.File) {
	if m.between == nil {
		m.between, m.due = make(map[netip.Addr]vipPlace), make(map[string]bool)
	}
	places := make(map[netip.Addr]vipPlace)
	for k, group := range groupsOf(f) {
		a := k.Prefix.Addr()
		places[a] = vipPlace{group: group, link: fencedInterface(f, k, group)}
		_, returns := m.between[a]
		if former, was := m.last[a]; returns || was && former.group != group {
			m.due[group] = true
			delete(m.between, a)
		}
	}
	for _, a := range f.Withheld {
		if _, guarded := m.between[a]; !guarded && (f.Unknown || m.last == nil) {
			m.between[a], m.due[noGroup] = vipPlace{link: f.Director.Interface, left: time.Now()}, true
		}
	}
	for a, p := range m.last {
		if _, stays := places[a]; !stays && slices.ContainsFunc(f.Spec.Services, func(s spec.Service) bool { return s.VIP() == a }) {
			p.left = time.Now()
			m.between[a], m.due[noGroup] = p, true
		}
	}
	if !f.Unknown {
		m.last = places
	}
}

// endMoves forgets the VIPs that have not returned in time or have lost their interface, and reports whether there were any.
func (g *vipGroups) endMoves() bool {
	n := len(g.moves.between)
	maps.DeleteFunc(g.moves.between, func(_ netip.Addr, p vipPlace) bool {
		if p.link == "" || time.Since(p.left) > maxMove {
			return true
		}
		_, err := g.kernel.Link(context.Background(), p.link)
		return errors.Is(err, fs.ErrNotExist)
	})
	return len(g.moves.between) < n
}

// guardMoves suppresses the resets that are due, adds the VIPs between groups to addrs, and returns their interfaces.
func (g *vipGroups) guardMoves(addrs map[netip.Addr]string) (interfaces []string) {
	for a, p := range g.moves.between {
		addrs[a], interfaces = noGroup, append(interfaces, p.link)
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
