package sysctls

import (
	"cmp"
	"net/netip"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/ipvs"
)

// Settings that make the host a router between all its networks.
const (
	Forwarding4 = "net.ipv4.ip_forward"
	Forwarding6 = "net.ipv6.conf.all.forwarding"
)

// ForceForwarding6 exists if the kernel can forward IPv6 for single interfaces, as Linux 6.17 and later do.
const ForceForwarding6 = "net.ipv6.conf.all.force_forwarding"

const forwardingSource = "Documentation/networking/ip-sysctl.rst"

// IsLasting reports whether a director leaves a setting as it is when it no longer needs it. Containers, guests and VPNs that start later
// find forwarding enabled and rely on it without a trace, and accept_ra must stay as long as forwarding does.
func IsLasting(key string) bool {
	switch key[strings.LastIndexByte(key, '.')+1:] {
	case "ip_forward", "forwarding", "force_forwarding", "accept_ra":
		return true
	}
	return false
}

// NATServer is a real server or sorry server whose replies the director must forward.
type NATServer struct {
	ipvs.DestKey
	Service ipvs.Key
}

// NATServers returns the servers with masquerading.
func NATServers(s *spec.Spec) (out []NATServer) {
	add := func(service ipvs.Key, d *ipvs.Destination) {
		remote := d.Addr.IsValid() && !d.Addr.IsLoopback()
		if remote && d.Forward == ipvs.Masq {
			out = append(out, NATServer{d.DestKey, service})
		}
	}
	for i := range s.Services {
		svc := &s.Services[i]
		for j := range svc.RealServers {
			add(svc.Key, &svc.RealServers[j].Destination)
		}
		add(svc.Key, &svc.Health.Sorry)
	}
	return out
}

// NATFamilies reports which address families have servers with masquerading.
func NATFamilies(servers []NATServer) (ipv4, ipv6 bool) {
	for _, s := range servers {
		ipv4, ipv6 = ipv4 || s.Addr.Is4(), ipv6 || s.Addr.Is6()
	}
	return ipv4, ipv6
}

// OfGateway returns [Forwarding4] or [Forwarding6].
func OfGateway(key string) Setting {
	return Setting{Source: forwardingSource, Row: sysctl.Row{Key: key, Value: "1",
		Reason: "real servers with masquerading reach their clients and other networks through the director"}}
}

// OfServerInterface returns the setting that forwards the packets which arrive on one interface. That suffices for NAT: IPVS takes the
// packets of clients before the forwarding code, and only the replies pass it.
func OfServerInterface(name string, ipv6 bool) Setting {
	key := sysctl.Interface("ipv4", "conf", name, "forwarding")
	if ipv6 {
		key = sysctl.Interface("ipv6", "conf", name, "force_forwarding")
	}
	return Setting{Source: forwardingSource, Row: sysctl.Row{Key: key, Value: "1", Optional: true,
		Reason: "replies of real servers with masquerading arrive on this interface, and pass through the director"}}
}

// Subnets are the VIPs that give a director a route while it holds them. A standby lacks these routes.
type Subnets []spec.VIP

// SubnetsOf returns the VIPs of a file that have a prefix length, each with its interface.
func SubnetsOf(f *spec.File) (out Subnets) {
	for _, v := range f.Spec.VIPs {
		if !v.Prefix.IsSingleIP() && !v.IsAnycast() {
			v.Interface = cmp.Or(v.Interface, f.Director.Interface)
			out = append(out, v)
		}
	}
	return out
}

// Interface returns the interface of the smallest subnet with a server; "" unless its prefix is longer than routeBits.
func (s Subnets) Interface(server netip.Addr, routeBits int) (name string) {
	for i := range s {
		if p := s[i].Prefix; p.Bits() > routeBits && p.Contains(server) {
			name, routeBits = s[i].Interface, p.Bits()
		}
	}
	return name
}
