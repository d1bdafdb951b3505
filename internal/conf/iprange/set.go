package iprange

import (
	"net/netip"

	"go4.org/netipx"
)

// Set returns the addresses of list that are not in excluded. Unlike [Subtract], it suits long lists. Invalid prefixes are ignored.
func Set(list, excluded []netip.Prefix) *netipx.IPSet {
	var b netipx.IPSetBuilder
	for _, p := range list {
		b.AddPrefix(p)
	}
	for _, p := range excluded {
		b.RemovePrefix(p)
	}
	set, _ := b.IPSet() // it has the valid ones
	return set
}

// Network returns the /24 or /48 network of an address.
func Network(a netip.Addr) netip.Prefix {
	if a.Is4() {
		return netip.PrefixFrom(a, 24).Masked()
	}
	return netip.PrefixFrom(a, 48).Masked()
}

// Widen returns p, or its [Network] if that is larger.
func Widen(p netip.Prefix) netip.Prefix {
	if n := Network(p.Addr()); n.Bits() < p.Bits() {
		return n
	}
	return p
}

// Text returns a prefix as people write it: a single address has no length.
func Text(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}

// NotPublic has the ranges whose addresses cannot be those of clients on the internet: private, shared, local, multicast and reserved ones.
var NotPublic = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),
	netip.MustParsePrefix("10.0.0.0/8"),
	netip.MustParsePrefix("100.64.0.0/10"),
	netip.MustParsePrefix("127.0.0.0/8"),
	netip.MustParsePrefix("169.254.0.0/16"),
	netip.MustParsePrefix("172.16.0.0/12"),
	netip.MustParsePrefix("192.168.0.0/16"),
	netip.MustParsePrefix("224.0.0.0/3"),
	netip.MustParsePrefix("::/3"),
	netip.MustParsePrefix("4000::/2"),
	netip.MustParsePrefix("8000::/1"),
}
