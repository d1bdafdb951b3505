package commands

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/cli/initfiles"
	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// hostNetwork has the addresses and routes of the host that runs drover init.
type hostNetwork struct {
	addresses map[netip.Addr]string // with their interfaces
	routes    []hostRoute           // preferred ones first
}

// hostRoute is a route through an interface on which a VIP could be announced.
type hostRoute struct {
	to      netip.Prefix
	link    string
	gateway bool
}

// readHostNetwork returns the network of this host. It omits what cannot be read.
func readHostNetwork() hostNetwork {
	h := hostNetwork{addresses: localAddresses()}
	links := make(map[int]string)
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		if i.Flags&net.FlagBroadcast != 0 {
			links[i.Index] = i.Name
		}
	}
	routes, _ := dump.All(func() ([]netlink.Route, error) { return netlink.RouteList(nil, netlink.FAMILY_ALL) })
	for i := range routes {
		for _, hop := range hostaddr.Hops(&routes[i]) {
			if to, err := netip.ParsePrefix(routes[i].Dst.String()); err == nil && links[hop.Link] != "" {
				h.routes = append(h.routes, hostRoute{to, links[hop.Link], hop.Gateway.IsValid()})
			}
		}
	}
	return h
}

// routeTo returns the most specific route to a VIP; its link is "" if there is none. Routes to single addresses do not count, because an
// IPv6 VIP that is already on an interface has one.
func (h *hostNetwork) routeTo(vip netip.Addr) (best hostRoute) {
	for _, r := range h.routes {
		if r.to.Contains(vip) && !r.to.IsSingleIP() && r.to.Bits() > best.to.Bits() {
			best = r
		}
	}
	return best
}

// subnetInterface returns the interface with the subnet of a VIP; "" if there is none.
func (h *hostNetwork) subnetInterface(vip netip.Addr) string {
	if r := h.routeTo(vip); !r.gateway {
		return r.link
	}
	return ""
}

// chooseInterfaces sets the interfaces of the VIPs unless c has one, and returns a warning if they may be wrong. The directors' addresses
// do not decide, because they may be in a heartbeat network.
func (h *hostNetwork) chooseInterfaces(c *initfiles.Cluster) (warning string) {
	director := slices.IndexFunc(c.Directors, func(d initfiles.Node) bool { return h.addresses[d.Address] != "" })
	switch {
	case director < 0 && c.Interface == "":
		c.Interface = "eth0"
		return "this host is not a director, so eth0 is a guess. If the directors have the subnet of the virtual IPs on another interface, " +
			"correct each director.yaml."
	case director < 0:
		return ""
	case c.Interface != "":
		return h.checkInterface(c)
	case c.Import != nil && len(c.VIPs) == 0:
		c.Interface = h.addresses[c.Directors[director].Address]
		return ""
	case c.Import != nil: // its specification is not rewritten, so one interface applies to all VIPs
		c.Interface = cmp.Or(h.subnetInterface(c.VIPs[0]), h.addresses[c.Directors[director].Address])
		return h.checkInterface(c)
	}
	c.VIPInterfaces = make(map[netip.Addr]string)
	for _, vip := range c.VIPs {
		switch link := h.subnetInterface(vip); {
		case c.Interface == "":
			c.Interface = link
		case link != "" && link != c.Interface:
			c.VIPInterfaces[vip] = link
		}
	}
	if c.Interface != "" {
		return ""
	}
	own, routed := h.addresses[c.Directors[director].Address], h.routeTo(c.VIPs[0]).link
	c.Interface = cmp.Or(routed, own)
	if routed == own {
		return ""
	}
	return fmt.Sprintf("%s is in no subnet of this host, so %s is a guess. If clients arrive on another interface, correct each "+
		"director.yaml.", c.VIPs[0], c.Interface)
}

// addPrefixLengths gives each balanced IPv4 VIP the prefix length of its subnet, so that programs on the active director can use it. A
// host that is not a director only knows that subnet if all directors are in it.
func (h *hostNetwork) addPrefixLengths(c *initfiles.Cluster) {
	if c.Floating || c.Import != nil {
		return
	}
	onDirector := slices.ContainsFunc(c.Directors, func(d initfiles.Node) bool { return h.addresses[d.Address] != "" })
	for _, vip := range c.VIPs {
		if _, written := c.Bits[vip]; written || !vip.Is4() || h.subnetInterface(vip) == "" {
			continue
		}
		subnet := h.routeTo(vip).to
		allInside := !slices.ContainsFunc(c.Directors, func(d initfiles.Node) bool { return !subnet.Contains(d.Address) })
		if onDirector || allInside {
			c.Bits[vip] = subnet.Bits()
		}
	}
}

// checkInterface returns a warning if the subnet of a VIP is not on the interface that the user has named.
func (h *hostNetwork) checkInterface(c *initfiles.Cluster) string {
	for i, vip := range c.VIPs {
		subnet, named := h.routeTo(vip), c.Interface
		if c.Import != nil {
			named = cmp.Or(c.Import.Spec.VIPs[i].Interface, named)
		}
		if link := h.subnetInterface(vip); link != "" && !slices.Contains(h.routes, hostRoute{to: subnet.to, link: named}) {
			return fmt.Sprintf("this host has the subnet of %s on %s, not on %s. Clients on %[2]s would not notice a failover.",
				vip, link, named)
		}
	}
	return ""
}
