package admission

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// site is the part of a specification that the filters depend on, so that other changes replace none of them.
type site struct {
	vips        []netip.Addr
	closed      []netip.Addr // those of vips with other_ports: closed
	services    []service
	listeners   []netip.AddrPort // of distributors
	neverBan    []netip.Prefix
	ownMarks    bool // a service by the user's own mark may use any port of a VIP
	hashes      bool // a scheduler can make IPVS schedule TCP segments without SYN
	refusalMark uint32
}

// service is a service with an address.
type service struct {
	name       string
	endpoint   string
	vip        netip.Addr
	protocol   uint8
	own, spare []spec.PortRange // see [spec.Service.PortRanges]
	clients    spec.Clients
	stateless  bool // its flows get no entries in the connection table
}

// siteOf returns the site of a file. leaving has services that it no longer lists, but that are still in the kernel.
func siteOf(f *spec.File, leaving []spec.Service) *site {
	s := &site{listeners: f.Spec.Distribution.ListenerAddresses(), neverBan: f.Spec.NeverBan,
		refusalMark: spec.RefusalMark(f.Director.CheckMark)}
	for i := range f.Spec.VIPs {
		v := &f.Spec.VIPs[i]
		s.vips = append(s.vips, v.Prefix.Addr())
		if v.Closed {
			s.closed = append(s.closed, v.Prefix.Addr())
		}
	}
	for i := range f.Spec.Services {
		svc := &f.Spec.Services[i]
		s.hashes = s.hashes || svc.Hashes()
		if svc.VIP().IsValid() {
			s.services = append(s.services, serviceOf(svc))
		} else {
			s.ownMarks = true
		}
	}
	for i := range leaving {
		x := serviceOf(&leaving[i])
		x.own, x.spare = nil, slices.Concat(x.own, x.spare) // a new service may have taken some of its ports
		s.services = append(s.services, x)
	}
	return s
}

func serviceOf(svc *spec.Service) service {
	own, spare := svc.PortRanges()
	return service{name: svc.Name, endpoint: svc.Endpoint(), vip: svc.VIP(), protocol: uint8(svc.Transport()), own: own, spare: spare,
		clients: svc.Clients, stateless: svc.Flags&(ipvs.OnePacket|ipvs.Persistent) == ipvs.OnePacket}
}

// hasLists reports whether a service restricts its clients.
func (s *site) hasLists() bool {
	return slices.ContainsFunc(s.services, func(x service) bool { return x.clients.Restricts() })
}
