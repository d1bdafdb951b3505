package hostaddr

import (
	"cmp"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Hop is one next hop of a route.
type Hop struct {
	Type    int        // such as unix.RTN_UNICAST; 0 without a route
	Link    int        // the index of the interface
	Gateway netip.Addr // invalid if there is none; an IPv4 route can have an IPv6 gateway
	Source  netip.Addr
	MTU     int // 0 if the MTU of the interface applies
}

// Direct reports whether the hop reaches an address without a router. A neighbour can be its own gateway.
func (h Hop) Direct(to netip.Addr) bool { return !h.Gateway.IsValid() || h.Gateway == to }

// NextHop returns the hop that the kernel chooses for a packet, with its source address and any MTU that was learned from ICMP. If from is
// valid, the rules for that source apply.
func NextHop(h *netlink.Handle, to, from netip.Addr) (Hop, error) {
	r, err := lookUp(h, to, netlink.RouteGetOptions{SrcAddr: from.AsSlice()})
	return Hops(&r)[0], err
}

// Route is the configured route to an address.
type Route struct {
	To    netip.Addr
	Entry netlink.Route
	Hops  []Hop // their sources and MTUs are only set if they are configured
}

// RouteTo returns the route to an address, with all of its next hops. It has none after an error.
func RouteTo(h *netlink.Handle, to netip.Addr) (Route, error) { return RouteFrom(h, to, netip.Addr{}) }

// RouteFrom is like [RouteTo]. If from is valid, the rules for that source apply.
func RouteFrom(h *netlink.Handle, to, from netip.Addr) (Route, error) {
	entry, err := lookUp(h, to, netlink.RouteGetOptions{FIBMatch: true, SrcAddr: from.AsSlice()})
	if err != nil {
		return Route{}, err
	}
	r := Route{to, entry, Hops(&entry)}
	if r.Hops[0].Link == 0 { // a nexthop object, which the kernel does not expand with nexthop_compat_mode=0
		r.Hops[0], _ = NextHop(h, to, from)
	}
	return r, nil
}

// OnlyGateway returns the router on which the route from one address to another depends; the zero Addr if there are none or several.
func OnlyGateway(to, from netip.Addr) netip.Addr {
	if r, _ := RouteFrom(new(netlink.Handle), to, from); len(r.Hops) == 1 && !r.Hops[0].Direct(to) {
		return r.Hops[0].Gateway
	}
	return netip.Addr{}
}

// DefaultGateways returns the gateways of an interface's default route for packets from an address, in the family of that address. It does
// not list the routes: a host can have millions.
func DefaultGateways(link int, from netip.Addr) (out []netip.Addr) {
	remote := netip.MustParseAddr("192.31.196.1") // of AS112 (RFC 7535), to which sites have no route of their own
	if from.Is6() {
		remote = netip.MustParseAddr("2001:4:112::1")
	}
	// Only the first form has all hops, only the second expands nexthop objects, and both fail unless this host has the address.
	for _, options := range []netlink.RouteGetOptions{{SrcAddr: from.AsSlice(), FIBMatch: true}, {SrcAddr: from.AsSlice()}, {}} {
		options.OifIndex = link
		entry, _ := lookUp(nil, remote, options) // empty after an error
		for _, hop := range Hops(&entry) {
			if hop.Link == link && hop.Gateway.BitLen() == from.BitLen() {
				out = append(out, hop.Gateway)
			}
		}
		if len(out) > 0 {
			break
		}
	}
	return out
}

// Router returns the gateway of the first hop that is not direct. It is invalid if the destination is a neighbour.
func (r *Route) Router() netip.Addr {
	for _, hop := range r.Hops {
		if !hop.Direct(r.To) {
			return hop.Gateway
		}
	}
	return netip.Addr{}
}

// Resolve returns the interfaces, source addresses and MTUs that packets can get on any hop of the route.
func (r *Route) Resolve(h *netlink.Handle) (out []Hop) {
	add := func(to netip.Addr, link int) {
		if found, err := lookUp(h, to, netlink.RouteGetOptions{OifIndex: link}); err == nil {
			out = append(out, Hops(&found)...)
		}
	}
	for _, hop := range r.Hops {
		add(r.To, hop.Link)
		if !hop.Source.IsValid() && hop.Gateway.Is4() { // several gateways on one interface may be in different subnets
			add(hop.Gateway, hop.Link)
		}
	}
	return out
}

// Hops returns the next hops of an entry of a routing table: at least one.
func Hops(r *netlink.Route) (out []Hop) {
	list := r.MultiPath
	if len(list) == 0 {
		list = []*netlink.NexthopInfo{{LinkIndex: r.LinkIndex, Gw: r.Gw, Via: r.Via}}
	}
	for _, next := range list {
		gateway := next.Gw
		if via, ok := next.Via.(*netlink.Via); ok {
			gateway = via.Addr
		}
		out = append(out, Hop{Type: r.Type, Link: next.LinkIndex, Gateway: addrOf(gateway), Source: addrOf(r.Src), MTU: r.MTU})
	}
	return out
}

func lookUp(h *netlink.Handle, to netip.Addr, options netlink.RouteGetOptions) (netlink.Route, error) {
	list, err := cmp.Or(h, &netlink.Handle{}).RouteGetWithOptions(to.AsSlice(), &options)
	if err != nil || len(list) == 0 {
		return netlink.Route{}, cmp.Or[error](err, unix.ENETUNREACH)
	}
	return list[0], nil
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}
