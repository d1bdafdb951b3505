package keepalived

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/ipvs"
)

// vipPrefix reads ADDRESS[/LENGTH] as keepalived does. exact is false if it misreads or ignores the length. The result is not valid
// without an address.
func vipPrefix(word string) (p netip.Prefix, exact bool) {
	text, length, hasLength := strings.Cut(word, "/")
	a, err := netip.ParseAddr(text)
	if err != nil || a.Zone() != "" {
		return p, false
	}
	bits, whole := leadingNumber(length)
	if !hasLength || bits < 0 || bits > int64(a.BitLen()) {
		return netip.PrefixFrom(a, a.BitLen()), !hasLength
	}
	return netip.PrefixFrom(a, int(bits)), whole
}

// vipProblem returns why keepalived ignores a line of virtual_ipaddress, whatever its family; "" if it does not.
func vipProblem(n *Node) string {
	const longestLabel = 15
	p, _ := vipPrefix(n.Words[0])
	if !p.IsValid() {
		return "not an address: expected one such as 192.0.2.10/24; replace a placeholder by the VIP"
	}
	devices := 0
	for i := 0; i+1 < len(n.Words); i++ {
		option := n.arg(i)
		if !slices.Contains([]string{"dev", "scope", "brd", "broadcast", "label", "peer", "preferred_lft"}, option) {
			continue
		}
		i++
		value := n.arg(i)
		if option == "dev" {
			devices++
		}
		switch {
		case value == "":
			return option + " has no value, so keepalived ignores the VIP"
		case devices > 1:
			return "it has two devices, so keepalived ignores the VIP"
		case option == "label" && len(value) > longestLabel:
			return fmt.Sprintf("its label exceeds %d bytes, so keepalived ignores the VIP", longestLabel)
		case strings.HasPrefix(option, "br") && !isBroadcast(p, value):
			return "its broadcast address is not valid, so keepalived ignores the VIP"
		}
	}
	return ""
}

func isBroadcast(of netip.Prefix, word string) bool {
	a, _ := netip.ParseAddr(word)
	return of.Addr().Is4() && (a.Is4() || slices.Contains([]string{"+", "-"}, word))
}

// firstFamily keeps the address family of the first address of a block.
type firstFamily struct{ ipvs.Family }

func (f firstFamily) String() string {
	return map[ipvs.Family]string{ipvs.IPv4: "IPv4", ipvs.IPv6: "IPv6"}[f.Family]
}

// admits reports whether an address has that family.
func (f *firstFamily) admits(family ipvs.Family) bool {
	if f.Family == 0 {
		f.Family = family
	}
	return f.Family == family
}

// skipInvalidAddresses removes the VIPs, peers and source addresses of an instance that keepalived ignores. The first of them decides the
// address family of the others, except in virtual_ipaddress_excluded. It returns that family.
func skipInvalidAddresses(instance *Node) firstFamily {
	var family firstFamily
	mismatch := func(word string) string {
		a, err := host(word)
		switch {
		case err != nil:
			return fmt.Sprintf("%q is not an address, so keepalived ignores it", word)
		case !family.admits(ipvs.FamilyOf(a)):
			return fmt.Sprintf("an earlier line makes this an instance for %s, so keepalived ignores the address", family)
		}
		return ""
	}
	instance.skipIf(func(n *Node) string {
		switch n.Words[0] {
		case "native_ipv6":
			family.admits(ipvs.IPv6)
		case "unicast_src_ip", "mcast_src_ip", "mcast_dst_ip":
			return mismatch(n.arg(0))
		case "unicast_peer":
			n.skipIf(func(peer *Node) string { return mismatch(peer.Words[0]) })
		case "virtual_ipaddress_excluded":
			n.skipIf(vipProblem)
		case "virtual_ipaddress":
			n.skipIf(vipProblem)
			n.skipIf(func(vip *Node) string { return mismatch(vip.Words[0]) })
		}
		return ""
	})
	return family
}
