package controller

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/kernel"
)

const (
	// AnycastGroup is the group of the anycast VIPs, which all directors serve at once regardless of their groups in the file. Every
	// healthy director is active for it.
	AnycastGroup = "*"

	// AnycastLifetime is the minimum lifetime of an anycast VIP on its interface. It exceeds the time for which routers still send packets
	// to a director that has stopped: without the VIP, the kernel would send these packets back.
	AnycastLifetime = time.Minute
	// AnycastLifetimeByOthers is the minimum lifetime if another program advertises the addresses of this host. In this case routers send
	// packets for as long as the VIP exists, while its real servers are not checked. A director that is restarted is back earlier.
	AnycastLifetimeByOthers = 15 * time.Second
)

// GroupOf returns the group whose role decides whether a director serves a VIP: [AnycastGroup] for all anycast VIPs.
func GroupOf(v *spec.VIP) string {
	if v.IsAnycast() {
		return AnycastGroup
	}
	return v.Group
}

// adoptAnycast makes this director active for the anycast VIPs if its predecessor was active for them and has been killed. The VIPs are
// still on this host, and routers have not noticed the restart.
func (g *vipGroups) adoptAnycast(ctx context.Context) {
	if !g.opts.clustered() || !g.file.HasAnycast() || g.active(AnycastGroup) {
		return
	}
	addrs, err := g.kernel.Addresses(ctx)
	if err != nil {
		return // the VIPs are removed, and soon added again
	}
	for _, k := range g.keysIn(AnycastGroup) {
		link, err := g.kernel.Link(ctx, k.Interface)
		if err != nil {
			return
		}
		if entry := find(addrs, link.Index, k.Prefix); entry == nil || entry.Lifetime == kernel.Forever { // permanent on a real server
			return
		}
	}
	g.roles[AnycastGroup] = &role{Role: Role{Active: true, Epoch: 1, Why: "as before"}, since: time.Now()}
}

// usesOwnChecks reports whether this director uses the results of its own health checks. Serving anycast VIPs is not sufficient,
// because one director checks them for all.
func (g *vipGroups) usesOwnChecks() bool {
	if !g.opts.clustered() || !g.file.HasAnycast() {
		return g.anyActive()
	}
	return g.active(g.opts.Leading) || slices.ContainsFunc(g.activeGroups(), func(group string) bool { return group != AnycastGroup })
}

// hides reports whether an anycast VIP must be served without being on an interface.
func (g *vipGroups) hides(a netip.Addr) bool {
	return g.opts.Hides != nil && g.opts.Hides(a)
}

// stopAccepting stops accepting packets for VIPs that a killed predecessor served without an interface and that are no longer anycast.
// Otherwise this host would answer for them while another one holds them.
func (g *vipGroups) stopAccepting(ctx context.Context) {
	if !g.opts.clustered() {
		return
	}
	list, err := g.kernel.Accepted(ctx)
	for _, a := range list {
		if GroupOf(vipAt(g.file, a)) != AnycastGroup {
			err = errors.Join(err, g.kernel.Accept(ctx, a, false))
		}
	}
	if err != nil {
		g.log.Warn("this host may still accept packets for VIPs that it no longer holds", "error", err)
	}
}

// advertisedByOthers reports for each VIP of a file whether another program advertises it.
func advertisedByOthers(f *spec.File) map[vipKey]bool {
	out := make(map[vipKey]bool)
	for i, k := range unsortedKeys(f) {
		out[k] = f.Spec.VIPs[i].Announce == spec.ByOthers
	}
	return out
}

// standaloneLifetime outlasts any hang or crash. It is finite, because a permanent address counts as that of another program.
const standaloneLifetime = 10 * 365 * 24 * time.Hour

// lifetime returns the lifetime of a VIP on its interface.
func (s *vips) lifetime(k vipKey) time.Duration {
	switch {
	case s.groups[k] != AnycastGroup && s.unrivalled:
		return standaloneLifetime
	case s.groups[k] != AnycastGroup:
		return s.lifetimeInFile
	case s.byOthers[k]:
		return max(s.lifetimeInFile, AnycastLifetimeByOthers)
	}
	return max(s.lifetimeInFile, AnycastLifetime)
}

// vipAt returns the VIP with an address; the zero VIP if the file does not contain it.
func vipAt(f *spec.File, a netip.Addr) *spec.VIP {
	for i := range f.Spec.VIPs {
		if f.Spec.VIPs[i].Prefix.Addr() == a {
			return &f.Spec.VIPs[i]
		}
	}
	return new(spec.VIP)
}
