package hostaddr

import (
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Path summarises the route to an address.
type Path struct {
	Exists     bool
	Bits       int      // the prefix length of the route
	Routed     bool     // it has a gateway
	Interfaces []string // of all hops; none for an address of this host
}

// PathTo returns the path to an address; the zero value without a route.
func PathTo(to netip.Addr) Path {
	r, err := RouteTo(nil, to)
	if err != nil {
		return Path{}
	}
	if r.Entry.Type == unix.RTN_LOCAL {
		return Path{Exists: true, Bits: to.BitLen()}
	}
	p := Path{Exists: true, Routed: r.Router().IsValid()}
	if r.Entry.Dst != nil {
		p.Bits, _ = r.Entry.Dst.Mask.Size()
	}
	for _, hop := range r.Hops {
		l, err := netlink.LinkByIndex(hop.Link)
		if err != nil {
			return Path{}
		}
		p.Interfaces = append(p.Interfaces, l.Attrs().Name)
	}
	return p
}
