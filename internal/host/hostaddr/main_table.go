package hostaddr

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/sockdiag"
)

// DefaultHops returns the interfaces and gateways of all default routes in the main table of a family. For IPv4, it only reads the start
// of the table, which the kernel lists in the order of addresses.
func DefaultHops(family uint8) ([]Hop, error) {
	return dump.All(func() (out []Hop, err error) {
		err = EachHop(family, 0, func(to netip.Prefix, hop Hop) bool {
			if to.Bits() == 0 {
				out = append(out, hop)
			}
			return family != unix.AF_INET || to.Addr().IsUnspecified()
		})
		return out, err
	})
}

// EachHop calls f with the interface and gateway of each hop in the main table of a family, until f returns false. link selects an
// interface; 0 selects all. It keeps no routes, because a host can have millions. The error can be [netlink.ErrDumpInterrupted].
func EachHop(family uint8, link int, f func(to netip.Prefix, hop Hop) bool) error {
	request := []nl.NetlinkRequestData{&nl.RtMsg{RtMsg: unix.RtMsg{Family: family, Table: unix.RT_TABLE_MAIN}}}
	if link != 0 {
		request = append(request, nl.NewRtAttr(unix.RTA_OIF, nl.Uint32Attr(uint32(link))))
	}
	var hops []Hop
	err := dump.Each(unix.RTM_GETROUTE, func(m []byte) bool {
		header, attrs := nl.DeserializeRtMsg(m), m[unix.SizeofRtMsg:]
		if header.Family != family || header.Table != unix.RT_TABLE_MAIN || header.Flags&unix.RTM_F_CLONED != 0 {
			return true
		}
		to, found := netip.AddrFromSlice(sockdiag.Attribute(attrs, unix.RTA_DST))
		if !found && family == unix.AF_INET {
			to = netip.IPv4Unspecified()
		} else if !found {
			to = netip.IPv6Unspecified()
		}
		hops = appendHops(hops[:0], attrs)
		for _, hop := range hops {
			if (link == 0 || hop.Link == link) && !f(netip.PrefixFrom(to, int(header.Dst_len)), hop) {
				return false
			}
		}
		return true
	}, request...)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENODEV) { // the table or the interface does not exist
		return nil
	}
	return err
}

// appendHops decodes the hops in the attributes of a route.
func appendHops(out []Hop, attrs []byte) []Hop {
	if link := sockdiag.Attribute(attrs, unix.RTA_OIF); len(link) == 4 {
		return append(out, decodeHop(link, attrs))
	}
	for b := sockdiag.Attribute(attrs, unix.RTA_MULTIPATH); len(b) >= unix.SizeofRtNexthop; {
		size := min(max(int(binary.NativeEndian.Uint16(b)), unix.SizeofRtNexthop), len(b))
		out, b = append(out, decodeHop(b[4:], b[unix.SizeofRtNexthop:size])), b[size:]
	}
	return out
}

func decodeHop(link, attrs []byte) Hop {
	gateway := sockdiag.Attribute(attrs, unix.RTA_GATEWAY)
	if via := sockdiag.Attribute(attrs, unix.RTA_VIA); len(via) > 2 {
		gateway = via[2:] // after its family
	}
	return Hop{Link: int(binary.NativeEndian.Uint32(link)), Gateway: addrOf(gateway)}
}
