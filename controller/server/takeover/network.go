package takeover

import (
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

// address is a global address of this host, other than on a loopback interface.
type address struct {
	netip.Prefix
	link string
	// extra is set if the address is permanent, and follows another one of its network or has no network of its own, as VIPs do.
	extra bool
}

// network has the addresses and routes of this host.
type network struct {
	addresses []address
	elsewhere []arp.Claim  // the VIPs for which another host replies
	routes    []difference // those that keepalived has added, and its rules
}

func readNetwork(ctx context.Context, f *spec.File) (n *network, err error) {
	n = new(network)
	n.addresses, err = readAddresses()
	if err != nil {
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

func readAddresses() (out []address, err error) {
	all, err := hostaddr.Details(nil)
	if err != nil {
		return nil, err
	}
	links, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, link := range links {
		first := len(out)
		for i := range all {
			a := &all[i]
			ip, _ := netip.AddrFromSlice(a.IP)
			bits, _ := a.Mask.Size()
			if a.LinkIndex == link.Index && link.Flags&net.FlagLoopback == 0 && ip.IsGlobalUnicast() {
				out = append(out, address{netip.PrefixFrom(ip.Unmap(), bits), link.Name, a.Flags&unix.IFA_F_PERMANENT != 0})
			}
		}
		keepExtra(out[first:])
	}
	return out, nil
}

// keepExtra clears extra for the oldest address of each family of an interface. The kernel lists IPv6 addresses newest first.
func keepExtra(list []address) {
	for i := range list {
		a, older := &list[i], list[:i]
		if a.Addr().Is6() {
			older = list[i+1:]
		}
		a.extra = a.extra && slices.ContainsFunc(older, func(o address) bool {
			return o.Addr().Is4() == a.Addr().Is4()
		})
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
		case own != nil:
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

// leftovers returns the routes and addresses that would stay on this host, and no longer fail over. Without VIPs in the specification,
// another program manages the addresses.
func (n *network) leftovers(f *spec.File) (out []difference) {
	for _, a := range n.addresses {
		isVIP := slices.ContainsFunc(f.Spec.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr() == a.Addr() })
		isOwn := !a.extra || (f.Cluster != nil && f.Cluster.Address.Addr() == a.Addr())
		if len(f.Spec.VIPs) > 0 && !isVIP && !isOwn {
			out = append(out, differs("address/"+a.Addr().String(),
				"%s has it in addition to its own, but it is not in vips, and would not move", a.link))
		}
	}
	return append(out, n.routes...)
}
