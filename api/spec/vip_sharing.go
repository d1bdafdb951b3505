package spec

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/ipvs"
)

// maxNamedServices limits the names in the text of a [SharedVIP].
const maxNamedServices = 12

// SharedVIP is a VIP whose services have different real servers. A real server has the VIP itself, so its connections to it never leave
// the host, and it cannot reach a service that only other hosts run. That is only a fault if it needs to.
type SharedVIP struct {
	VIP      netip.Addr
	Services []string
}

// String describes the VIP and its services.
func (v SharedVIP) String() string {
	names := strings.Join(v.Services[:min(len(v.Services), maxNamedServices)], ", ")
	if more := len(v.Services) - maxNamedServices; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("the services %s share %s, but have different real servers", names, v.VIP)
}

// SharedVIPs returns the VIPs whose services have different real servers, other than those of sources.
func (s *Spec) SharedVIPs() (out []SharedVIP) {
	byVIP := make(map[netip.Addr][]*Service)
	for i := range s.Services {
		if x := &s.Services[i]; x.VIP().IsValid() && !s.InSource(x.VIP()) {
			byVIP[x.VIP()] = append(byVIP[x.VIP()], x)
		}
	}
	for _, vip := range slices.SortedFunc(maps.Keys(byVIP), netip.Addr.Compare) {
		list := byVIP[vip]
		differ := slices.ContainsFunc(list[1:], func(x *Service) bool { return !x.hasSameHosts(list[0]) })
		if !differ || !slices.ContainsFunc(list, (*Service).serversHaveVIP) {
			continue
		}
		shared := SharedVIP{VIP: vip}
		for _, x := range list {
			shared.Services = append(shared.Services, x.Name)
		}
		out = append(out, shared)
	}
	return out
}

// hasSameHosts reports whether two services have the same pool, and list the same addresses.
func (s *Service) hasSameHosts(o *Service) bool {
	hosts := func(x *Service) map[netip.Addr]bool {
		set := make(map[netip.Addr]bool, len(x.RealServers))
		for i := range x.RealServers {
			set[x.RealServers[i].Addr] = true
		}
		return set
	}
	return s.SamePools(o) && maps.Equal(hosts(s), hosts(o))
}

// serversHaveVIP reports whether any real server of s has the VIP, as all do that are not behind NAT.
func (s *Service) serversHaveVIP() bool {
	return s.Pool != "" || slices.ContainsFunc(s.RealServers, func(r RealServer) bool { return r.Forward != ipvs.Masq })
}
