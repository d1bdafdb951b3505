package clientwatch

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/ipvs"
)

// index finds the services of a specification by VIP.
type index struct {
	spec    *spec.Spec
	byVIP   map[netip.Addr][]*spec.Service
	anycast map[netip.Addr]bool // has all VIPs
	byBGP   map[netip.Addr]bool // the same; other anycast VIPs are announced by other programs
	// marked is set if a service has a firewall mark of the user, so that its addresses and ports are unknown.
	marked bool
	// hashes is set if a scheduler can make a cluster set net.ipv4.vs.sloppy_tcp.
	hashes bool
	// masquerades is set if any real server uses masquerading. A VIP without services is then probably its gateway.
	masquerades bool
	// withSorry has the services with a sorry server.
	withSorry []*spec.Service
	limited   map[ipvs.Key]*spec.Service // see isLimited
	servers   int                        // of all services
}

func newIndex(s *spec.Spec) *index {
	x := &index{spec: s, byVIP: make(map[netip.Addr][]*spec.Service), anycast: make(map[netip.Addr]bool),
		byBGP: make(map[netip.Addr]bool), limited: make(map[ipvs.Key]*spec.Service)}
	for i := range s.VIPs {
		x.anycast[s.VIPs[i].Prefix.Addr()] = s.VIPs[i].IsAnycast()
		x.byBGP[s.VIPs[i].Prefix.Addr()] = s.VIPs[i].Announce == spec.ByBGP
	}
	for i := range s.Services {
		svc := &s.Services[i]
		if vip := svc.VIP(); vip.IsValid() {
			x.byVIP[vip] = append(x.byVIP[vip], svc)
		} else {
			x.marked = true
		}
		if svc.Health.Sorry.Addr.IsValid() {
			x.withSorry = append(x.withSorry, svc)
		}
		if isLimited(svc) {
			x.limited[svc.Key] = svc
		}
		x.servers += len(svc.RealServers)
		x.hashes = x.hashes || (svc.Transport() != ipvs.UDP && svc.Hashes())
		x.masquerades = x.masquerades || masquerades(svc)
	}
	return x
}

func masquerades(s *spec.Service) bool {
	return slices.ContainsFunc(s.RealServers, func(d spec.RealServer) bool { return d.Forward == ipvs.Masq })
}

// service returns the TCP service at an address; nil if there is none.
func (x *index) service(a netip.AddrPort) (found *spec.Service) {
	for _, s := range x.byVIP[a.Addr()] {
		switch {
		case s.Transport() != ipvs.TCP:
		case s.MultiPort() && s.Ports.Contains(a.Port()), !s.MultiPort() && s.Port == a.Port():
			return s
		case !s.MultiPort() && s.Port == 0: // all other ports
			found = s
		}
	}
	return found
}

// open reports whether clients may be served at ports of a VIP that the specification does not list.
func (x *index) open(vip netip.Addr) bool { return x.marked || len(x.byVIP[vip]) == 0 }

// listedPorts returns the ports of a service that are not part of a range.
func listedPorts(s *spec.Service) (out []uint16) {
	if s.Port != 0 {
		return []uint16{s.Port}
	}
	for _, r := range s.Ports.Ranges() {
		if r.First == r.Last {
			out = append(out, r.First)
		}
	}
	return out
}

// servingOf returns the real servers of a service that get new connections.
func servingOf(s *spec.Service, view health.View) map[ipvs.DestKey]*spec.RealServer {
	out := make(map[ipvs.DestKey]*spec.RealServer, len(s.RealServers))
	for i := range s.RealServers {
		if d := &s.RealServers[i]; isServing(s, d, view[s.Key]) {
			out[d.DestKey] = d
		}
	}
	return out
}

// isServing reports whether a real server of a service gets new connections. results may be nil.
func isServing(s *spec.Service, d *spec.RealServer, results *health.Service) bool {
	facts := health.Facts{Service: s, Server: d}
	if results != nil && s.Checked() {
		facts.Checked, facts.Sorry, facts.Verdict = true, results.Sorry, results.Servers[d.DestKey]
	}
	weight, in := facts.Weight()
	return in && weight > 0
}
