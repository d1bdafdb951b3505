package anycast

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// RouterIDFor returns the address from which the BGP router id of this host is derived. It is the address in the subnet of the first router
// on a network of this host, whether or not its link is up, so that a restart does not change the id. If all routers are farther away, it
// is the source address in the current routing table. No packet is sent.
func RouterIDFor(o *bgpconf.Options) (netip.Addr, error) {
	if o.RouterID.IsValid() {
		return o.RouterID, nil
	}
	list, err := hostaddr.Prefixes()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("failed to list the addresses of this host: %w", err)
	}
	for _, p := range o.Peers {
		for _, own := range list {
			if !own.IsSingleIP() && own.Addr().Is4() && own.Contains(p.Address) {
				return own.Addr(), nil
			}
		}
	}
	var first error
	for _, p := range o.Peers {
		c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(p.Address, p.Port)))
		if err == nil {
			self := c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
			c.Close()
			return self, nil
		}
		if first == nil {
			first = fmt.Errorf("the router %s cannot be reached: %w", p.Address, err)
		}
	}
	return netip.Addr{}, first
}
