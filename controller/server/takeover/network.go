package takeover

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// keepalivedProtocols mark the routes and rules of keepalived; early releases of version 2 used the second one.
var keepalivedProtocols = []int{unix.RTPROT_KEEPALIVED, 112}

// probeRounds is how often other hosts are asked for a VIP, so that one late reply causes no difference.
const probeRounds = 3

// address is an address of this host.
type address struct {
	netip.Prefix
	link string
	// extra is set if the address is permanent, and follows another one of its interface or has no network of its own, as VIPs do.
	extra bool
}

// network has the addresses and routes of this host.
type network struct {
	addresses []address    // global, and not on a loopback interface
	loopback  []address    // global
	linkLocal []address    // added without duplicate address detection
	elsewhere []arp.Claim  // the VIPs for which another host replies
	routes    []difference // those that keepalived has added, and its rules
}

func readNetwork(ctx context.Context, f *spec.File) (n *network, err error) {
	n = new(network)
	if err := n.readAddresses(); err != nil {
		return nil, fmt.Errorf("failed to list the addresses: %w", err)
	}
	n.routes, err = keepalivedRoutes()
	if err != nil {
		return nil, fmt.Errorf("failed to list the routes: %w", err)
	}
	unknown := slices.DeleteFunc(configcheck.Claims(f), func(c arp.Claim) bool { return n.find(c.Addr) != nil })
	for range probeRounds {
		n.elsewhere = append(n.elsewhere, configcheck.Answered(ctx, unknown)...)
		unknown = slices.DeleteFunc(unknown, func(c arp.Claim) bool { return slices.Contains(n.elsewhere, c) })
	}
	return n, nil
}

func (n *network) readAddresses() error {
	all, err := hostaddr.Details(nil)
	if err != nil {
		return err
	}
	links, err := net.Interfaces()
	if err != nil {
		return err
	}
	for i := range links {
		n.addLink(&links[i], all)
	}
	return nil
}

// vrrpMAC begins the MAC addresses of virtual routers (RFC 5798, section 7.3).
var vrrpMAC = []byte{0, 0, 0x5e, 0}

// addLink records the addresses of an interface.
func (n *network) addLink(link *net.Interface, all []netlink.Addr) {
	var global []address
	for i := range all {
		if all[i].LinkIndex != link.Index {
			continue
		}
		ip, _ := netip.AddrFromSlice(all[i].IP)
		bits, _ := all[i].Mask.Size()
		a := address{netip.PrefixFrom(ip.Unmap(), bits), link.Name, all[i].Flags&unix.IFA_F_PERMANENT != 0}
		switch {
		case ip.IsLinkLocalUnicast() && all[i].Flags&unix.IFA_F_NODAD != 0: // as keepalived adds IPv6 VIPs
			n.linkLocal = append(n.linkLocal, a)
		case !ip.IsGlobalUnicast():
		case link.Flags&net.FlagLoopback != 0:
			n.loopback = append(n.loopback, a)
		default:
			global = append(global, a)
		}
	}
	if !bytes.HasPrefix(link.HardwareAddr, vrrpMAC) { // such an interface has no address of its own
		keepExtra(global, link.Flags&net.FlagPointToPoint != 0)
	}
	n.addresses = append(n.addresses, global...)
}

// keepExtra clears extra for the oldest address of each family of an interface, if it has a network or the interface is a tunnel. The
// kernel lists IPv6 addresses newest first.
func keepExtra(list []address, tunnel bool) {
	for i := range list {
		a, older := &list[i], list[:i]
		if a.Addr().Is6() {
			older = list[i+1:]
		}
		follows := slices.ContainsFunc(older, func(o address) bool { return o.Addr().Is4() == a.Addr().Is4() })
		lacksNetwork := a.IsSingleIP() && !tunnel
		a.extra = a.extra && (follows || lacksNetwork)
	}
}

func keepalivedRoutes() (out []difference, err error) {
	const text = "keepalived has added it, and no director would add or move it: use a role hook, or the host's network configuration"
	for _, protocol := range keepalivedProtocols {
		filter := &netlink.Route{Protocol: netlink.RouteProtocol(protocol), Table: unix.RT_TABLE_UNSPEC}
		routes, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, filter, netlink.RT_FILTER_PROTOCOL|netlink.RT_FILTER_TABLE)
		if err != nil {
			return nil, err
		}
		for i := range routes {
			name := "route/" + routes[i].Dst.String()
			if routes[i].Table != unix.RT_TABLE_MAIN {
				name += fmt.Sprint("/table-", routes[i].Table)
			}
			out = append(out, differs(name, text))
		}
	}
	rules, _ := netlink.RuleList(netlink.FAMILY_ALL) // a kernel may lack policy routing
	for i := range rules {
		if slices.Contains(keepalivedProtocols, int(rules[i].Protocol)) {
			out = append(out, differs(fmt.Sprint("rule/", rules[i].Priority), text))
		}
	}
	return out, nil
}

func (n *network) find(a netip.Addr) *address {
	if i := slices.IndexFunc(n.addresses, func(o address) bool { return o.Addr() == a }); i >= 0 {
		return &n.addresses[i]
	}
	return nil
}

// heldGroups returns the groups with a VIP on this host.
func (n *network) heldGroups(f *spec.File) (groups []string) {
	for _, v := range f.Spec.VIPs {
		if n.find(v.Prefix.Addr()) != nil {
			groups = append(groups, v.Group)
		}
	}
	return groups
}

// isStandby reports whether this host is in a cluster, and has neither a VIP nor the address of a service.
func (n *network) isStandby(f *spec.File) bool {
	isHere := func(s spec.Service) bool { return n.find(s.Addr) != nil }
	return hasPeers(f) && len(n.heldGroups(f)) == 0 && !slices.ContainsFunc(f.Spec.Services, isHere)
}

func hasPeers(f *spec.File) bool { return f.Cluster != nil && len(f.Cluster.Voters) > 1 }

// compareVIPs returns the VIPs that are not served as the specification has them, and counts the others.
func (n *network) compareVIPs(f *spec.File) (out []difference, same int) {
	held := n.heldGroups(f)
	for _, v := range f.Spec.VIPs {
		a, link := v.Prefix.Addr(), cmp.Or(v.Interface, f.Director.Interface)
		name, own := "vip/"+a.String(), n.find(a)
		switch {
		case v.IsAnycast():
		case own != nil && (own.link != link || own.Prefix != v.Prefix):
			out = append(out, differs(name, "it is %s on %s now, and would be %s on %s", own.Prefix, own.link, v.Prefix, link))
		case own != nil, slices.ContainsFunc(n.loopback, func(o address) bool { return o.link == link && o.Prefix == v.Prefix }):
			same++
		case !slices.Contains(n.elsewhere, arp.Claim{Interface: link, Addr: a}):
			out = append(out, differs(name, "no host on %s has it now", link))
		case !hasPeers(f) || slices.Contains(held, v.Group):
			out = append(out, differs(name, "another host has it now, but this one would take it"))
		default:
			same++
		}
	}
	return out, same
}

// leftovers returns the routes and addresses that no director would manage. They no longer fail over, and disappear with the program that
// has added them. On the loopback interface, only the addresses of services count.
func (n *network) leftovers(f *spec.File) (out []difference) {
	candidates := slices.DeleteFunc(slices.Clone(n.addresses), func(a address) bool { return !a.extra })
	for _, a := range n.loopback {
		if slices.ContainsFunc(f.Spec.Services, func(s spec.Service) bool { return s.Addr == a.Addr() }) {
			candidates = append(candidates, a)
		}
	}
	for _, a := range append(candidates, n.linkLocal...) {
		isVIP := slices.ContainsFunc(f.Spec.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr() == a.Addr() })
		isOwn := f.Cluster != nil && f.Cluster.Address.Addr() == a.Addr()
		if !isVIP && !isOwn {
			out = append(out, differs("address/"+a.Addr().String(), "%s has it now, but it is not in vips, so no director would add or "+
				"move it: add it there, unless another program keeps managing it", a.link))
		}
	}
	return append(out, n.routes...)
}
