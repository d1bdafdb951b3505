// Package nexthop adds host routes that name a neighbour as its own gateway, so that IPVS can reach it by direct routing and by another
// forwarding method at the same time.
//
// IPVS caches one route for each real server (__ip_vs_get_out_rt in net/netfilter/ipvs/ip_vs_xmit.c). Only direct routing asks for a route
// that records the next hop. If a packet of another method fills the cache, the kernel sends directly routed packets to the neighbour
// that has their destination, the VIP, and they are lost. A route with a gateway always has its next hop.
package nexthop

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/hostaddr"
)

const (
	// protocol identifies the routes; see /etc/iproute2/rt_protos for the numbers in use.
	protocol = 208
	timeout  = 2 * time.Second
)

// lookUp returns the route to a server, which is empty if there is none, and a handle that the caller must close.
func lookUp(server netip.Addr) (hostaddr.Route, *netlink.Handle, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return hostaddr.Route{}, nil, err
	}
	_ = h.SetSocketTimeout(timeout)         // it only rejects invalid durations
	route, _ := hostaddr.RouteTo(h, server) // without a route, no packet is sent
	return route, h, nil
}

// Routed reports whether this host reaches a server through a router.
func Routed(server netip.Addr) bool {
	r, h, err := lookUp(server)
	if err != nil {
		return false
	}
	defer h.Close()
	return r.Router().IsValid()
}

// Set adds or removes the route to a real server. It does not change the routes of other programs, and adds none for this host or for a
// server behind a router.
func Set(server netip.Addr, on bool) error {
	route, h, err := lookUp(server)
	if err != nil {
		return err
	}
	defer h.Close()
	switch r := &route.Entry; {
	case !on && r.Protocol == protocol:
		err = h.RouteDel(r)
	case on && r.Type == unix.RTN_UNICAST && len(route.Hops) == 1 && !route.Hops[0].Gateway.IsValid():
		bits := server.BitLen()
		err = h.RouteAppend(&netlink.Route{Dst: &net.IPNet{IP: server.AsSlice(), Mask: net.CIDRMask(bits, bits)}, Gw: server.AsSlice(),
			Flags: int(netlink.FLAG_ONLINK), LinkIndex: route.Hops[0].Link, Src: r.Src, Table: r.Table, MTU: r.MTU, Protocol: protocol})
		if errors.Is(err, unix.EEXIST) {
			err = errors.New("another host route takes precedence")
		}
	}
	if err != nil {
		return fmt.Errorf("failed to change the route to %s: %w", server, err)
	}
	return nil
}
