package bgpconf

import (
	"math"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/internal/conf"
)

const (
	maxAdvertisements = 256
	maxAggregates     = 64

	// MinPreference exceeds the preference of directors that are the second choice.
	MinPreference = 51

	// MaxPrepend limits the number of ASes that can be added to the path of a route.
	MaxPrepend = 10
)

// Advertisement has the attributes of the routes to some VIPs.
type Advertisement struct {
	VIPs        []netip.Prefix `json:"vips"` // each can contain several VIPs
	Communities Communities    `json:"communities,omitempty"`
	// Preference is the local preference, for routers in the same AS; 0 for the default of 100.
	Preference uint32 `json:"preference,omitempty"`
	// Prepend is the number of ASes added to the path, for routers in other ASes.
	Prepend int `json:"prepend,omitempty"`
	// Peers limits the routes to these routers; empty for all.
	Peers []netip.Addr `json:"peers,omitempty"`
}

// Aggregate is a network that is advertised as long as one of its VIPs is.
type Aggregate struct {
	Prefix netip.Prefix `json:"prefix"`
	// SummaryOnly suppresses the routes to the individual VIPs.
	SummaryOnly bool `json:"summary_only,omitempty"`
}

type rawAdvertisement struct {
	VIPs        conf.List  `yaml:"vips"`
	Communities conf.List  `yaml:"communities"`
	Preference  conf.Value `yaml:"preference"`
	Prepend     conf.Value `yaml:"prepend"`
	Peers       conf.List  `yaml:"peers"`

	Empty conf.EmptyKeys `yaml:"-"`
}

type rawAggregate struct {
	Prefix      conf.Value `yaml:"prefix"`
	SummaryOnly conf.Value `yaml:"summary_only"`
}

// AdvertisementOf returns the most specific advertisement for a route; nil if none applies.
func AdvertisementOf(list []Advertisement, route netip.Prefix) (out *Advertisement) {
	best := -1
	for i := range list {
		for _, p := range list[i].VIPs {
			if p.Bits() > best && p.Bits() <= route.Bits() && p.Contains(route.Addr()) {
				out, best = &list[i], p.Bits()
			}
		}
	}
	return out
}

// VIPsOf returns the VIPs that a router receives: it must have their address family, and they must not be limited to other routers.
func (o *Options) VIPsOf(router netip.Addr, vips []netip.Addr) []netip.Addr {
	i := slices.IndexFunc(o.Peers, func(p Peer) bool { return p.Address == router })
	if i < 0 {
		return vips
	}
	out := make([]netip.Addr, 0, len(vips))
	for _, v := range vips {
		a := AdvertisementOf(o.Advertisements, netip.PrefixFrom(v, v.BitLen()))
		if (o.Peers[i].DualStack || v.Is4() == router.Unmap().Is4()) && (a == nil || len(a.Peers) == 0 || slices.Contains(a.Peers, router)) {
			out = append(out, v)
		}
	}
	return out
}

func (o *Options) advertisements(r *conf.Reader, raw conf.At[[]conf.At[rawAdvertisement]]) {
	if n := len(raw.V); n > maxAdvertisements {
		r.Errorf(raw.Pos, "advertisements", "%d are too many: must be at most %d", n, maxAdvertisements)
		return
	}
	known := make(map[netip.Prefix]int)
	for i, v := range raw.V {
		in := r.In("advertisements[%d]", i)
		if len(v.V.VIPs) == 0 {
			in.Errorf(v.Pos, "vips", "is required: addresses of VIPs, or networks with VIPs")
			continue
		}
		a := Advertisement{Communities: communities(in, v.V.Communities), Preference: uint32(in.Int(v.V.Preference, "preference", MinPreference, math.MaxUint32, 0)),
			Prepend: int(in.Int(v.V.Prepend, "prepend", 0, MaxPrepend, 0))}
		for _, x := range v.V.VIPs {
			p := in.Prefix(x, "vips")
			if !p.IsValid() {
				continue
			}
			if first, again := known[p]; again {
				in.Errorf(x.Pos, "vips", "%s already has attributes in line %d", p, first)
			}
			known[p] = x.Pos.Line
			a.VIPs = append(a.VIPs, p.Masked())
		}
		if in.RejectEmpty(v.V.Empty, "peers") {
			a.Peers = []netip.Addr{netip.IPv4Unspecified()} // no router has that address
		}
		for _, x := range v.V.Peers {
			i := slices.IndexFunc(o.Peers, func(p Peer) bool { return p.Name() == x.Text })
			if i < 0 {
				in.Errorf(x.Pos, "peers", "%q is not one of the peers of bgp", x.Text)
				continue
			}
			a.Peers = append(a.Peers, o.Peers[i].Address)
		}
		o.Advertisements = append(o.Advertisements, a)
	}
}

func (o *Options) aggregates(r *conf.Reader, raw conf.At[[]conf.At[rawAggregate]]) {
	if n := len(raw.V); n > maxAggregates {
		r.Errorf(raw.Pos, "aggregates", "%d are too many: must be at most %d", n, maxAggregates)
		return
	}
	for i, v := range raw.V {
		in := r.In("aggregates[%d]", i)
		if !in.Required(v.V.Prefix, "prefix", v.Pos) {
			continue
		}
		p := in.Prefix(v.V.Prefix, "prefix")
		switch {
		case !p.IsValid():
			continue
		case p.IsSingleIP() || p.Bits() == 0:
			in.Errorf(v.V.Prefix.Pos, "prefix", "%s is not a network with VIPs, such as 198.51.100.0/24", v.V.Prefix.Text)
			continue
		case p != p.Masked():
			in.Errorf(v.V.Prefix.Pos, "prefix", "%s has host bits set: did you mean %s?", p, p.Masked())
			continue
		case slices.ContainsFunc(o.Aggregates, func(a Aggregate) bool { return a.Prefix.Overlaps(p) }):
			in.Errorf(v.V.Prefix.Pos, "prefix", "%s overlaps with another aggregate", p)
			continue
		}
		o.Aggregates = append(o.Aggregates, Aggregate{p, in.Bool(v.V.SummaryOnly, "summary_only", false)})
	}
}

func equalAdvertisements(a, b []Advertisement) bool {
	return slices.EqualFunc(a, b, func(x, y Advertisement) bool {
		return x.Communities == y.Communities && x.Preference == y.Preference && x.Prepend == y.Prepend && slices.Equal(x.VIPs, y.VIPs) && slices.Equal(x.Peers, y.Peers)
	})
}
