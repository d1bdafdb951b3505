package spec

import (
	"cmp"
	"net/netip"
	"slices"
)

// HasAnycast reports whether the file has anycast VIPs.
func (f *File) HasAnycast() bool {
	return slices.ContainsFunc(f.Spec.VIPs, func(v VIP) bool { return v.IsAnycast() })
}

// ArrivalInterface returns the interface on which packets for a VIP arrive.
func (f *File) ArrivalInterface(v *VIP) string {
	if v.IsAnycast() {
		return f.Director.Interface
	}
	return cmp.Or(v.Interface, f.Director.Interface)
}

// BalancedInSubnet returns the VIPs with services that can be secondary addresses.
func (f *File) BalancedInSubnet() (out []VIP) {
	inSubnet := func(v VIP) bool { return v.Prefix.Addr().Is4() && !v.Prefix.IsSingleIP() && !v.IsAnycast() }
	if !slices.ContainsFunc(f.Spec.VIPs, inSubnet) {
		return nil
	}
	floating := make(map[netip.Prefix]bool)
	for v := range f.Spec.FloatingVIPs() {
		floating[v.Prefix] = true
	}
	for _, v := range f.Spec.VIPs {
		if inSubnet(v) && !floating[v.Prefix] {
			out = append(out, v)
		}
	}
	return out
}
