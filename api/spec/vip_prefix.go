package spec

import "net/netip"

// MissingPrefixes returns the balanced IPv4 VIPs that have no prefix length although another VIP shows that they are in a subnet of the
// directors, each with the length of that subnet. Programs on the active director get no replies from them.
func (s *Spec) MissingPrefixes() (out []netip.Prefix) {
	subnets := make(map[netip.Prefix]bool)
	for i := range s.VIPs {
		if v := &s.VIPs[i]; v.Prefix.Addr().Is4() && !v.Prefix.IsSingleIP() {
			subnets[v.Prefix.Masked()] = true
		}
	}
	balanced := make(map[netip.Addr]bool)
	for i := range s.Services {
		balanced[s.Services[i].VIP()] = true
	}
	for i := range s.VIPs {
		v := &s.VIPs[i]
		if !v.Prefix.IsSingleIP() || v.IsAnycast() || !balanced[v.Prefix.Addr()] {
			continue
		}
		for bits := 31; bits > 0; bits-- {
			if p := netip.PrefixFrom(v.Prefix.Addr(), bits); subnets[p.Masked()] {
				out = append(out, p)
				break
			}
		}
	}
	return out
}
