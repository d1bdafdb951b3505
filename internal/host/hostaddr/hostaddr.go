// Package hostaddr reads the addresses and routes of this host. A nil *netlink.Handle selects the network namespace of the caller.
package hostaddr

import (
	"cmp"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/internal/host/dump"
)

// Prefixes returns the addresses with their prefix lengths.
func Prefixes() ([]netip.Prefix, error) { return parse(net.InterfaceAddrs()) }

// Of returns the addresses of an interface.
func Of(i *net.Interface) ([]netip.Prefix, error) { return parse(i.Addrs()) }

// On returns the addresses of the named interface; none if it does not exist or cannot be read.
func On(name string) (list []netip.Prefix) {
	if i, err := net.InterfaceByName(name); err == nil {
		list, _ = Of(i)
	}
	return list
}

// Has reports whether a is one of the addresses, as opposed to being in one of their subnets.
func Has(list []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Addr() == a })
}

// Details returns all addresses with their interfaces, flags and lifetimes.
func Details(h *netlink.Handle) ([]netlink.Addr, error) {
	return dump.All(func() ([]netlink.Addr, error) { return cmp.Or(h, &netlink.Handle{}).AddrList(nil, netlink.FAMILY_ALL) })
}

func parse(list []net.Addr, err error) ([]netip.Prefix, error) {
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
