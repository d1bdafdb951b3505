package spec

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// Tunnel is the encapsulation of packets to the members of a pool. It is comparable, and the zero value means direct routing.
type Tunnel struct {
	On    bool
	Type  ipvs.TunnelType
	Port  uint16 // only for GUE
	Flags ipvs.TunnelFlags
}

// CheckTunnel is the type of the check that directors add to a pool with a tunnel if no configured check passes through it. It sends a SYN
// to the VIP, accepts any reply, and never completes a connection. Files cannot contain it.
const CheckTunnel checks.Kind = "tunnel"

// String returns the type of a tunnel as in a file: ipip, gue or gre.
func (t Tunnel) String() string {
	for word, typ := range tunnelTypes {
		if typ == t.Type {
			return word
		}
	}
	return t.Type.String()
}

// TunnelOf returns the tunnel to a real server; the zero value for other forwarding methods.
func TunnelOf(d *ipvs.Destination) Tunnel {
	if d.Forward != ipvs.Tunnel {
		return Tunnel{}
	}
	return Tunnel{On: true, Type: d.TunnelType, Port: d.TunnelPort, Flags: d.TunnelFlags}
}

// memberDestination returns a member as a real server of s, without a weight. ok is false if its address is in the other family, which
// only a tunnel can use, and only if the host has no other address.
func (s *Service) memberDestination(m *Member, all []Member) (d ipvs.Destination, ok bool) {
	d.Addr, d.Port, d.Forward = m.Address, s.Port, ipvs.DirectRoute
	ok = ipvs.FamilyOf(m.Address) == s.Family
	if t := s.Tunnel; t.On {
		d.Forward, d.TunnelType, d.TunnelPort, d.TunnelFlags = ipvs.Tunnel, t.Type, t.Port, t.Flags
		ok = ok || !slices.ContainsFunc(all, func(o Member) bool { return o.Name == m.Name && o.Address != m.Address })
	}
	return d, ok
}

// addTunnelCheck adds a [CheckTunnel] if s needs one. Without TCP, a firewall may drop its SYN, so it then fails only if the server
// responds to the same packet at its own address.
func (s *Service) addTunnelCheck() {
	if s.Tunnel.On && !s.checksVIP() {
		s.Checks = append(s.Checks, s.tunnelCheck())
	}
}

func (s *Service) tunnelCheck() Check {
	return Check{Check: checks.Check{Kind: CheckTunnel, Interval: checks.DefaultInterval, Fast: checks.DefaultFast,
		Timeout: checks.DefaultTimeout, Rise: checks.DefaultRise, Fall: checks.DefaultFall,
		ReplyOptional: s.Transport() != ipvs.TCP}, Path: PathVIP}
}

// MixedFamilies returns a warning if s has a real server in the other address family, which the kernel cannot combine with connection
// synchronisation; otherwise "".
func (s *Service) MixedFamilies() string {
	for i := range s.RealServers {
		if d := &s.RealServers[i]; ipvs.FamilyOf(d.Addr) != s.Family {
			return fmt.Sprintf("real server %s is %s and the service is %s, which the kernel cannot combine with connection sync: "+
				"give the server an %[3]s address, or set cluster: {sync: {enabled: false}}",
				d.Name, familyName(ipvs.FamilyOf(d.Addr)), familyName(s.Family))
		}
	}
	return ""
}

// SyncConflicts returns the results of [Service.MixedFamilies] if f is the file of a director that synchronises connections.
func (f *File) SyncConflicts() (out []string) {
	for i := range f.Spec.Services {
		if s := &f.Spec.Services[i]; f.synchronises() && s.MixedFamilies() != "" {
			out = append(out, fmt.Sprintf("service %q: %s", s.Name, s.MixedFamilies()))
		}
	}
	return out
}

func (f *File) synchronises() bool { return f.Cluster != nil && f.Cluster.Sync.Enabled }
