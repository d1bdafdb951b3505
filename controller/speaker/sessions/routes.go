package sessions

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/osrg/gobgp/v4/pkg/apiutil"
	"github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
)

// rank is how a route asks routers to prefer other paths. The zero value is the first choice.
type rank struct {
	// hops lengthens the path for routers in other ASes. Five exceed a path through three providers to another site.
	hops uint32
	// med and preference establish the same order for routers in the same AS, which ignore the added path length.
	med, preference uint32
}

// Routers use a rank only if no route has an earlier one. Directors of different releases must agree on the values.
var (
	rankBehind    = rank{hops: 5, med: 100, preference: 50}
	rankLeaving   = rank{hops: 7, med: 150, preference: 25}
	rankAbandoned = rank{hops: 10, med: 200}
)

const (
	usualPreference = 100

	// gracefulShutdown makes routers prefer any other path, regardless of its length (RFC 8326).
	gracefulShutdown = uint32(bgp.COMMUNITY_PLANNED_SHUT)
)

// attributes are the attributes of a route that are the same for all routers. The export policy of a session adds the others.
type attributes struct {
	rank        rank
	preference  uint32 // local preference
	communities []uint32
	large       [][3]uint32 // includes the marks for export policies
}

// key is equal for equal attributes.
func (a *attributes) key() string { return fmt.Sprint(*a) }

// attributesOf returns the attributes of a route.
func (s *Sessions) attributesOf(cfg *speaker.Config, r speaker.Route) *attributes {
	out := &attributes{preference: usualPreference, communities: slices.Clone(cfg.Communities), large: cfg.LargeCommunities.Large()}
	if a := bgpconf.AdvertisementOf(cfg.Advertisements, r.Prefix); a != nil {
		out.preference = cmp.Or(a.Preference, out.preference)
		out.communities = append(out.communities, a.Communities.Standard()...)
		out.large = append(out.large, a.Communities.Large()...)
		for _, p := range a.Peers {
			out.large = append(out.large, [3]uint32{markAS, markRouter, s.mark(p)})
		}
		for bit := 1; bit <= a.Prepend; bit *= 2 {
			if a.Prepend&bit != 0 {
				out.large = append(out.large, [3]uint32{markAS, markPrepend, uint32(bit)})
			}
		}
	}
	switch {
	case cfg.Abandoned():
		out.rank = rankAbandoned
	case r.Leaving:
		out.rank = rankLeaving
	case r.Behind:
		out.rank = rankBehind
	}
	if out.rank != (rank{}) {
		out.communities = append(out.communities, gracefulShutdown)
		out.preference = out.rank.preference
	}
	slices.Sort(out.communities)
	out.communities = slices.Compact(out.communities)
	return out
}

// summarize returns the routes of a configuration with its aggregates, and without the VIPs that these replace.
func summarize(cfg *speaker.Config) []speaker.Route {
	out := slices.Clone(cfg.Routes)
	for _, a := range cfg.Aggregates {
		in := func(r speaker.Route) bool { return a.Prefix.Contains(r.Prefix.Addr()) && r.Prefix != a.Prefix }
		i := slices.IndexFunc(cfg.Routes, in)
		if i < 0 {
			continue
		}
		// It is only the second choice if all of its VIPs are.
		first := slices.ContainsFunc(cfg.Routes, func(r speaker.Route) bool { return in(r) && !r.Behind })
		stays := slices.ContainsFunc(cfg.Routes, func(r speaker.Route) bool { return in(r) && !r.Leaving })
		if a.SummaryOnly {
			out = slices.DeleteFunc(out, in)
		}
		out = append(out, speaker.Route{Prefix: a.Prefix, Behind: !first, Leaving: !stays})
	}
	return out
}

// announce advertises the routes of a configuration and withdraws all others. A failure does not affect the other routes.
func (s *Sessions) announce(cfg *speaker.Config) error {
	var errs []error
	routes := summarize(cfg)
	wanted := make(map[netip.Prefix]bool, len(routes))
	for _, r := range routes {
		wanted[r.Prefix] = true
		a := s.attributesOf(cfg, r)
		if s.routes[r.Prefix] == a.key() {
			continue
		}
		p, err := path(r.Prefix, a)
		if err == nil {
			_, err = s.server.AddPath(apiutil.AddPathRequest{Paths: []*apiutil.Path{p}})
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("failed to announce %s: %w", r.Prefix, err))
			continue
		}
		s.routes[r.Prefix] = a.key()
	}
	for prefix := range s.routes {
		if wanted[prefix] {
			continue
		}
		p, err := path(prefix, new(attributes))
		if err == nil {
			err = s.server.DeletePath(apiutil.DeletePathRequest{Paths: []*apiutil.Path{p}})
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("failed to withdraw %s: %w", prefix, err))
			continue
		}
		delete(s.routes, prefix)
	}
	return errors.Join(errs...)
}

// path returns a route in the format of GoBGP. The next hop is this host, with its address in each session.
func path(prefix netip.Prefix, a *attributes) (*apiutil.Path, error) {
	nlri, err := bgp.NewIPAddrPrefix(prefix)
	if err != nil {
		return nil, fmt.Errorf("cannot announce %s: %w", prefix, err)
	}
	attrs := []bgp.PathAttributeInterface{bgp.NewPathAttributeOrigin(0), bgp.NewPathAttributeAsPath(nil)}
	if a.rank != (rank{}) {
		attrs = append(attrs, bgp.NewPathAttributeMultiExitDisc(a.rank.med))
	}
	attrs = append(attrs, bgp.NewPathAttributeLocalPref(a.preference))
	out := &apiutil.Path{Family: bgp.RF_IPv4_UC, Nlri: nlri}
	if prefix.Addr().Is4() {
		hop, err := bgp.NewPathAttributeNextHop(netip.IPv4Unspecified())
		if err != nil {
			return nil, err
		}
		attrs = append(attrs, hop)
	} else {
		out.Family = bgp.RF_IPv6_UC
		reach, err := bgp.NewPathAttributeMpReachNLRI(bgp.RF_IPv6_UC, []bgp.PathNLRI{{NLRI: nlri}}, netip.IPv6Unspecified())
		if err != nil {
			return nil, err
		}
		attrs = append(attrs, reach)
	}
	if len(a.communities) > 0 {
		attrs = append(attrs, bgp.NewPathAttributeCommunities(a.communities))
	}
	if len(a.large) > 0 {
		large := make([]*bgp.LargeCommunity, len(a.large))
		for i, x := range a.large {
			large[i] = &bgp.LargeCommunity{ASN: x[0], LocalData1: x[1], LocalData2: x[2]}
		}
		attrs = append(attrs, bgp.NewPathAttributeLargeCommunities(large))
	}
	out.Attrs = attrs
	return out, nil
}
