package reroute

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// MaxTunnelSources limits the announced source addresses of each family. Agents create devices for each of them.
const MaxTunnelSources = 16

// netlinkTimeout limits each query of routes and addresses.
const netlinkTimeout = 2 * time.Second

// Sources describes the paths of tunnels.
type Sources struct {
	Addrs   []netip.Addr // the outer source addresses, sorted
	Omitted []netip.Addr // those beyond the limit
	MTU     int          // the smallest one
}

// TunnelSources returns the paths to the servers, over all next hops: IPVS may use any. For IPv4, the kernel takes the source of the route.
// For IPv6, it chooses among the addresses of the outgoing interface, where VIPs are deprecated.
func TunnelSources(servers []netip.Addr, vips []spec.VIP) (out Sources) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return out
	}
	defer h.Close()
	_ = h.SetSocketTimeout(netlinkTimeout)
	var sources []net.IP
	lower := func(mtu int) { out.MTU = min(cmp.Or(out.MTU, mtu), cmp.Or(mtu, out.MTU)) }
	links6 := make(map[int]bool) // the outgoing interfaces; true if they carry IPv6
	expanded := make(map[string]bool)
	slices.SortFunc(servers, netip.Addr.Compare)
	for _, server := range slices.Compact(servers) {
		chosen, err := hostaddr.NextHop(h, server, netip.Addr{})
		if err != nil { // without a route, no packet is sent
			continue
		}
		hops := []hostaddr.Hop{chosen}
		if route, _ := hostaddr.RouteTo(h, server); len(route.Hops) > 1 && !expanded[route.Entry.String()] {
			expanded[route.Entry.String()] = true
			hops = append(hops, route.Resolve(h)...)
		}
		for _, hop := range hops {
			sources = append(sources, hop.Source.AsSlice())
			lower(hop.MTU)
			links6[hop.Link] = links6[hop.Link] || server.Is6()
		}
	}
	for index := range links6 {
		if l, err := h.LinkByIndex(index); err == nil {
			lower(l.Attrs().MTU)
		}
	}
	addrs, _ := hostaddr.Details(h)
	for _, a := range addrs {
		if links6[a.LinkIndex] && a.IP.To4() == nil {
			sources = append(sources, a.IP)
		}
	}
	out.Addrs, out.Omitted = limitSources(sources, vips)
	return out
}

// limitSources sorts the addresses that can be the source of a tunnel, and separates those beyond the limit.
func limitSources(sources []net.IP, vips []spec.VIP) (kept, omitted []netip.Addr) {
	var all []netip.Addr
	for _, ip := range sources {
		a, _ := netip.AddrFromSlice(ip)
		a = a.Unmap()
		vip6 := a.Is6() && slices.ContainsFunc(vips, func(v spec.VIP) bool { return v.Prefix.Addr() == a })
		if a.IsGlobalUnicast() && !vip6 {
			all = append(all, a)
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	count := make(map[int]int) // by family
	for _, a := range slices.Compact(all) {
		count[a.BitLen()]++
		if count[a.BitLen()] <= MaxTunnelSources {
			kept = append(kept, a)
		} else {
			omitted = append(omitted, a)
		}
	}
	return kept, omitted
}
