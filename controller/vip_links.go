package controller

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/controller/kernel"
)

// links looks up the interfaces of VIPs by name. missing contains the errors of those that were not found.
func (s *vips) links(ctx context.Context, want []vipKey) (links map[string]kernel.Link, missing map[string]error) {
	links, missing = make(map[string]kernel.Link), make(map[string]error)
	for _, k := range want {
		if _, done := links[k.Interface]; done || missing[k.Interface] != nil {
			continue
		}
		if l, err := s.kernel.Link(ctx, k.Interface); err != nil {
			missing[k.Interface] = err
		} else {
			links[k.Interface] = l
		}
	}
	return links, missing
}

// removeFromOldLink deletes a VIP from the interface where it was last seen. That interface has been renamed, removed or recreated, so the
// address is on the wrong interface or on none.
func (s *vips) removeFromOldLink(ctx context.Context, v *vip) {
	if err := s.remove(ctx, v.index, v.key.Prefix); err != nil {
		s.lines.add(slog.LevelWarn, v.key, "VIP cannot be removed from the interface that had this name", "error", err)
	}
	v.held, v.uncertain, v.index = false, false, 0
}

// recordMissingLink records that the interface of a VIP was not found, and the reason.
func (s *vips) recordMissingLink(v *vip, why error) {
	switch {
	case errors.Is(why, fs.ErrNotExist):
		s.setState(v, directorstatus.VIPNoInterface, why)
	case v.held, v.state == directorstatus.VIPLeaving: // unknown for now
	default:
		s.setState(v, directorstatus.VIPFailed, why)
	}
}

// acceptsVIPs reports whether VIPs may be added to an interface. A new bond or bridge is up before it has a carrier or addresses. If it got
// one then, NetworkManager would regard it as configured by others, and never add the address of the host.
func acceptsVIPs(link kernel.Link, addrs []kernel.Address) bool {
	return link.Up && (link.Carrier || slices.ContainsFunc(addrs, func(a kernel.Address) bool { return a.Index == link.Index }))
}

// configuredLinks reports which of links have an address of the host, in addition to VIPs.
func (s *vips) configuredLinks(links map[string]kernel.Link, addrs []kernel.Address) map[string]bool {
	out := make(map[string]bool, len(links))
	for name, link := range links {
		out[name] = slices.ContainsFunc(addrs, func(a kernel.Address) bool {
			return a.Index == link.Index && a.Prefix.Addr().IsGlobalUnicast() && s.known[vipKey{Prefix: a.Prefix, Interface: name}] == nil
		})
	}
	return out
}

// followSetup makes a VIP wait until a recreated interface has an address of the host again, for the reason given at acceptsVIPs: a new
// VLAN has a carrier at once.
func (s *vips) followSetup(v *vip, link kernel.Link, configured bool) {
	const maxSetup = 10 * time.Second
	switch {
	case v.configured == link.Index || configured:
		v.configured, v.setupEnds = link.Index, time.Time{}
	case v.configured == 0 || !link.Carrier:
		v.setupEnds = time.Time{}
	case v.setupEnds.IsZero():
		v.setupEnds = time.Now().Add(maxSetup)
	case time.Now().After(v.setupEnds):
		v.configured, v.setupEnds = 0, time.Time{}
	}
	if !v.setupEnds.IsZero() {
		s.recheck() // new addresses cause no notification
	}
}
