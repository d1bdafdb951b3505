// Package hostaddr reads the addresses and routes of this host. A nil *netlink.Handle stands for the network namespace of the caller.
package hostaddr

import (
	"net"
	"net/netip"
)

// Prefixes returns the addresses with their prefix lengths.
func Prefixes() ([]netip.Prefix, error) {
	list, err := net.InterfaceAddrs()
	out := make([]netip.Prefix, 0, len(list))
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			out = append(out, p)
		}
	}
	return out, err
}

// Set returns the addresses as a set, which is empty after an error.
func Set() (map[netip.Addr]bool, error) {
	list, err := Prefixes()
	out := make(map[netip.Addr]bool, len(list))
	for _, p := range list {
		out[p.Addr()] = true
	}
	return out, err
}
