package doctor

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/quoting"
)

// vipsOutsideSubnets finds VIPs whose subnet is on another interface, and returns one finding for each pair of interfaces. Linux responds
// to ARP requests for them on any interface, so they may seem to work, but announcements and the fence only cover the VIP's own.
func vipsOutsideSubnets(f *Facts) (out []Finding) {
	vips := slices.DeleteFunc(f.directorVIPs(), func(v vip) bool { return v.routed })
	subnets := f.subnetsWithout(vips)
	reported := make(map[[2]string]bool)
	for _, v := range vips {
		own := f.link(v.link)
		if own == nil || own.Name == spec.Loopback || own.kind == "dummy" { // nobody mistakes these for the network of clients
			continue
		}
		s, found := subnetElsewhere(subnets, v, own)
		if !found || reported[[2]string{own.Name, s.link.Name}] {
			continue
		}
		reported[[2]string{own.Name, s.link.Name}] = true
		out = append(out, Finding{
			What:    fmt.Sprintf("virtual IP %s is configured for %s, but its subnet %s is on %s", v.prefix.Addr(), own.Name, s.prefix, s.link.Name),
			Breaks:  fmt.Sprintf("it is not announced on %s, so clients there lose it at a failover, or never reach it", s.link.Name),
			Command: f.interfaceFix(v.prefix, s.link.Name)})
	}
	return out
}

// interfaceFix returns the command that moves a VIP to an interface.
func (f *Facts) interfaceFix(vip netip.Prefix, link string) string {
	file := "/etc/drover/director.yaml"
	if d := f.daemon(Director); d != nil {
		file = d.File
	}
	return fmt.Sprintf("${EDITOR:-vi} %s  # director: {interface: %s}; or for this VIP only, in vips: {address: %q, interface: %[2]s}",
		quoting.Shell(file), link, vip)
}

// linkSubnet is a subnet of an interface.
type linkSubnet struct {
	prefix netip.Prefix
	link   *Link
}

// subnetsWithout returns the subnets of Ethernet interfaces, except for those that only a VIP adds.
func (f *Facts) subnetsWithout(vips []vip) (out []linkSubnet) {
	virtual := make(map[netip.Addr]bool, len(vips))
	for _, v := range vips {
		virtual[v.prefix.Addr()] = true
	}
	for i := range f.Links {
		l := &f.Links[i]
		for _, p := range l.Addrs {
			if l.Ethernet && l.ARP && !p.IsSingleIP() && !virtual[p.Addr()] {
				out = append(out, linkSubnet{p.Masked(), l})
			}
		}
	}
	return out
}

// subnetElsewhere returns the most specific subnet of a VIP, and whether it is only on other networks than that of the VIP's interface.
func subnetElsewhere(subnets []linkSubnet, v vip, own *Link) (best linkSubnet, found bool) {
	for _, s := range subnets {
		if !s.prefix.Contains(v.prefix.Addr()) {
			continue
		}
		same := s.link.segment() == own.segment()
		if s.prefix.Bits() > best.prefix.Bits() || s.prefix.Bits() == best.prefix.Bits() && same {
			best, found = s, !same
		}
	}
	ownSubnet := !v.prefix.IsSingleIP() && v.prefix.Bits() > best.prefix.Bits() // the VIP adds a more specific one
	return best, found && !ownSubnet
}

// segment returns an index that is equal for interfaces that are known to be on the same layer-2 network.
func (l *Link) segment() int {
	if l.Parent != 0 && (l.kind == "macvlan" || l.kind == "ipvlan") {
		return l.Parent
	}
	return l.Index
}
