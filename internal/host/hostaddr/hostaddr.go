// Package hostaddr reads the addresses and routes of this host. A nil *netlink.Handle selects the network namespace of the caller.
package hostaddr

import (
	"cmp"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
)

// Prefixes returns the addresses with their prefix lengths.
func Prefixes() ([]netip.Prefix, error) { return read(0) }

// Of returns the addresses of an interface.
func Of(i *net.Interface) ([]netip.Prefix, error) { return read(i.Index) }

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

// read lists the addresses of the interface with an index, or of all for 0. It has the result of [net.Interface.Addrs], which needs
// several times the system calls and memory. Like that, it accepts a listing that a change has interrupted.
func read(index int) ([]netip.Prefix, error) {
	request := nl.NewNetlinkRequest(unix.RTM_GETADDR, unix.NLM_F_DUMP)
	request.AddData(nl.NewIfAddrmsg(unix.AF_UNSPEC))
	messages, err := request.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWADDR)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, err
	}
	out := make([]netip.Prefix, 0, len(messages))
	for _, m := range messages {
		header := nl.DeserializeIfAddrmsg(m)
		if a := localAddress(m[unix.SizeofIfAddrmsg:]); a.IsValid() && (index == 0 || int(header.Index) == index) {
			out = append(out, netip.PrefixFrom(a, int(header.Prefixlen)))
		}
	}
	return out, nil
}

// localAddress returns the host's address in the attributes of RTM_NEWADDR. IFA_ADDRESS is a peer's if IFA_LOCAL exists.
func localAddress(attrs []byte) (a netip.Addr) {
	for len(attrs) >= unix.SizeofRtAttr {
		size, kind := int(binary.NativeEndian.Uint16(attrs)), binary.NativeEndian.Uint16(attrs[2:])
		if size < unix.SizeofRtAttr || size > len(attrs) {
			break
		}
		if kind == unix.IFA_LOCAL || kind == unix.IFA_ADDRESS && !a.IsValid() {
			a, _ = netip.AddrFromSlice(attrs[unix.SizeofRtAttr:size])
		}
		attrs = attrs[min((size+3)&^3, len(attrs)):]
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
