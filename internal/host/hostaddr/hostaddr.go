// Package hostaddr reads the addresses and routes of this host. A nil *netlink.Handle selects the network namespace of the caller.
package hostaddr

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/sockdiag"
)

// Prefixes returns the addresses with their prefix lengths.
func Prefixes() ([]netip.Prefix, error) { return read(0) }

// Of returns the addresses of an interface.
func Of(i *net.Interface) ([]netip.Prefix, error) { return read(i.Index) }

// On returns the addresses of the named interface; none if it does not exist or cannot be read.
func On(name string) (list []netip.Prefix) {
	if index := indexOf(name); index != 0 {
		list, _ = read(index)
	}
	return list
}

// indexOf returns the index of [Interface], at a fraction of its cost; 0 after an error.
func indexOf(name string) int {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq(name)
	if err != nil || unix.IoctlIfreq(fd, unix.SIOCGIFINDEX, request) != nil {
		return 0
	}
	index := int(request.Uint32())
	if unix.IoctlIfreq(fd, unix.SIOCGIFNAME, request) != nil || request.Name() != name { // the latter is an alias or an alternative name
		return 0
	}
	return index
}

// Interface is like [net.InterfaceByName], but does not list all interfaces.
func Interface(name string) (*net.Interface, error) {
	l, err := new(netlink.Handle).LinkByName(name)
	if errors.As(err, new(netlink.LinkNotFoundError)) || err == nil && l.Attrs().Name != name { // the latter is an alternative name
		err = errors.New("no such network interface")
	}
	if err != nil {
		return nil, err
	}
	a := l.Attrs()
	return &net.Interface{Index: a.Index, MTU: a.MTU, Name: a.Name, HardwareAddr: a.HardwareAddr, Flags: a.Flags}, nil
}

// Has reports whether a is one of the addresses, as opposed to being in one of their subnets.
func Has(list []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Addr() == a })
}

// Details returns all addresses with their interfaces, flags and lifetimes.
func Details(h *netlink.Handle) ([]netlink.Addr, error) {
	return dump.All(func() ([]netlink.Addr, error) { return cmp.Or(h, &netlink.Handle{}).AddrList(nil, netlink.FAMILY_ALL) })
}

// ByLink returns the addresses by the index of their interface.
func ByLink() (map[int][]netip.Prefix, error) {
	out := make(map[int][]netip.Prefix)
	return out, each(0, func(link int, p netip.Prefix) { out[link] = append(out[link], p) })
}

// read lists the addresses of the interface with an index, or of all for 0. It has the result of [net.Interface.Addrs], which needs
// several times the system calls and memory.
func read(index int) (out []netip.Prefix, err error) {
	if err := each(index, func(_ int, p netip.Prefix) { out = append(out, p) }); err != nil {
		return nil, err
	}
	return out, nil
}

// each calls f for the addresses that read returns. Like package net, it accepts a listing that a change has interrupted.
func each(index int, f func(link int, p netip.Prefix)) error {
	err := dump.Each(unix.RTM_GETADDR, func(m []byte) bool {
		header := nl.DeserializeIfAddrmsg(m)
		if a := localAddress(m[unix.SizeofIfAddrmsg:]); a.IsValid() && (index == 0 || int(header.Index) == index) {
			f(int(header.Index), netip.PrefixFrom(a, int(header.Prefixlen)))
		}
		return true
	}, &nl.IfAddrmsg{IfAddrmsg: unix.IfAddrmsg{Index: uint32(index)}})
	if errors.Is(err, netlink.ErrDumpInterrupted) || errors.Is(err, unix.ENODEV) {
		return nil
	}
	return err
}

// localAddress returns the host's address in the attributes of RTM_NEWADDR. IFA_ADDRESS is a peer's if IFA_LOCAL exists.
func localAddress(attrs []byte) netip.Addr {
	a, found := netip.AddrFromSlice(sockdiag.Attribute(attrs, unix.IFA_LOCAL))
	if !found {
		a, _ = netip.AddrFromSlice(sockdiag.Attribute(attrs, unix.IFA_ADDRESS))
	}
	return a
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
