package reroute

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/ipvs"
)

// maxTunnelSources limits the announced source addresses. Agents create devices for each of them.
const maxTunnelSources = 16

// netlinkTimeout limits each query of routes and addresses.
const netlinkTimeout = 2 * time.Second

var checksumNames = map[ipvs.TunnelFlags]string{ipvs.TunnelChecksum: "true", ipvs.TunnelRemoteChecksum: "remote"}

// Tunnels returns the tunnels to the pools of s, and the addresses of further servers that have tunnels. It includes the tunnels that
// the table still uses, which has the specification applied and changes of path in progress.
func Tunnels(s, applied *spec.Spec, changes []controller.PathStatus) (out gossip.Tunnels, servers []netip.Addr) {
	old := make(map[ipvs.Key][]spec.Tunnel) // by service
	pending := make(map[ipvs.Key]bool)
	for i := range changes {
		c := &changes[i]
		pending[c.Key] = pending[c.Key] || !c.Switched
		if t := spec.TunnelOf(&c.Old); t.On {
			old[c.Key], servers = append(old[c.Key], t), append(servers, c.Old.Addr)
		}
	}
	current := make(map[ipvs.Key]spec.Tunnel, len(applied.Services))
	for i := range applied.Services {
		current[applied.Services[i].Key] = applied.Services[i].Tunnel
	}
	out.Pools = make(map[string][]gossip.Tunnel)
	for i := range s.Services {
		svc := &s.Services[i]
		before, known := current[svc.Key]
		if svc.Tunnel.On && (pending[svc.Key] || known && before != svc.Tunnel) {
			out.Pending = append(out.Pending, svc.VIP())
		}
		for _, t := range append([]spec.Tunnel{svc.Tunnel, before}, old[svc.Key]...) {
			addTunnel(out.Pools, svc, t)
		}
		for j := range svc.RealServers {
			if svc.RealServers[j].Forward == ipvs.Tunnel {
				servers = append(servers, svc.RealServers[j].Addr)
			}
		}
	}
	return out, servers
}

// addTunnel adds a current or former tunnel of a service to the list for its pool.
func addTunnel(pools map[string][]gossip.Tunnel, svc *spec.Service, t spec.Tunnel) {
	one := gossip.Tunnel{VIP: svc.VIP(), Type: t.String(), Port: t.Port, Checksum: checksumNames[t.Flags]}
	conflicts := t != svc.Tunnel && t.Type == ipvs.TunnelGRE && svc.Tunnel.Type == ipvs.TunnelGRE // a device has one setting for checksums
	if t.On && svc.Pool != "" && !conflicts && !slices.Contains(pools[svc.Pool], one) {
		pools[svc.Pool] = append(pools[svc.Pool], one)
	}
}

// TunnelSources returns the outer source addresses of packets to the servers, sorted, and the smallest MTU towards them. For IPv4, the
// kernel takes the source of the route. For IPv6, it chooses among the addresses of the outgoing interface, where VIPs are deprecated.
func TunnelSources(servers []netip.Addr, vips []spec.VIP) (out []netip.Addr, mtu int) {
	add := func(ip net.IP) {
		a, _ := netip.AddrFromSlice(ip)
		a = a.Unmap()
		vip6 := a.Is6() && slices.ContainsFunc(vips, func(v spec.VIP) bool { return v.Prefix.Addr() == a })
		if a.IsGlobalUnicast() && !vip6 && !slices.Contains(out, a) {
			out = append(out, a)
		}
	}
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, 0
	}
	defer h.Close()
	_ = h.SetSocketTimeout(netlinkTimeout)
	links6 := make(map[int]bool) // the outgoing interfaces; true if they carry IPv6
	slices.SortFunc(servers, netip.Addr.Compare)
	for _, server := range slices.Compact(servers) {
		routes, _ := h.RouteGet(server.AsSlice()) // without a route, no packet is sent
		for _, r := range routes {
			add(r.Src)
			mtu = min(cmp.Or(mtu, r.MTU), cmp.Or(r.MTU, mtu))
			links6[r.LinkIndex] = links6[r.LinkIndex] || server.Is6()
		}
	}
	for index := range links6 {
		if l, err := h.LinkByIndex(index); err == nil {
			mtu = min(l.Attrs().MTU, cmp.Or(mtu, l.Attrs().MTU))
		}
	}
	addrs, _ := h.AddrList(nil, netlink.FAMILY_V6)
	for _, a := range addrs {
		if links6[a.LinkIndex] {
			add(a.IP)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out[:min(len(out), maxTunnelSources)], mtu
}
