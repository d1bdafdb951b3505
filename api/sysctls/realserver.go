package sysctls

import "github.com/drover-lb/drover/internal/host/sysctl"

// OfRealServer are the kernel settings that a real server with IPv4 VIPs needs, in the order in which they are written. The effective value
// is the maximum of conf.all and the interface that receives or sends the request; conf.lo is never used. So conf.all covers all
// interfaces, including future ones. IPv6 needs no settings: the kernel answers neighbour solicitations only for addresses of the receiving
// interface (net/ipv6/ndisc.c, ndisc_recv_ns).
var OfRealServer = []sysctl.Row{
	{Key: "net.ipv4.conf.all.arp_ignore", Value: "1", Compare: sysctl.AtLeast,
		Reason: "otherwise this host answers ARP requests for a VIP on loopback, and clients bypass the director (net/ipv4/arp.c, arp_ignore)"},
	{Key: "net.ipv4.conf.all.arp_announce", Value: "2",
		Reason: "otherwise this host sends ARP requests with the VIP as the sender address, " +
			"and neighbours replace the director's MAC address with this host's (net/ipv4/arp.c, arp_solicit)"},
}
