package clienttable

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// index finds the service of an entry.
type index struct {
	byPort   map[ipvs.Key]*spec.Service
	byRange  map[ipvs.Key][]portRange // by a key without a port; the own ranges of all services come first
	byMark   map[ipvs.Key]*spec.Service
	byServer map[netip.Addr]*spec.Service // of the services by the user's own mark, whose entries do not name it
}

type portRange struct {
	spec.PortRange
	service *spec.Service
}

func newIndex(s *spec.Spec) *index {
	x := &index{byPort: make(map[ipvs.Key]*spec.Service), byRange: make(map[ipvs.Key][]portRange),
		byMark: make(map[ipvs.Key]*spec.Service), byServer: make(map[netip.Addr]*spec.Service)}
	for i := range s.Services {
		svc := &s.Services[i]
		at := ipvs.Key{Protocol: svc.Transport(), Addr: svc.VIP()}
		own, spare := svc.PortRanges()
		for _, r := range own {
			if r.First == r.Last {
				x.byPort[ipvs.Key{Protocol: at.Protocol, Addr: at.Addr, Port: r.First}] = svc
			} else {
				x.byRange[at] = slices.Insert(x.byRange[at], 0, portRange{r, svc})
			}
		}
		for _, r := range spare {
			x.byRange[at] = append(x.byRange[at], portRange{r, svc})
		}
		if len(spare) > 0 { // their templates have the port 0
			x.byRange[at] = append(x.byRange[at], portRange{service: svc})
		}
		if svc.FWMark != 0 {
			x.byMark[svc.Key] = svc
		}
		if !at.Addr.IsValid() {
			for j := range svc.RealServers {
				x.byServer[svc.RealServers[j].Addr] = svc
			}
		}
	}
	return x
}

// service returns the service of an entry; nil if it is unmanaged.
func (x *index) service(c *ipvs.Connection) *spec.Service {
	vip, port := c.Virtual.Addr(), c.Virtual.Port()
	if c.Protocol == 0 {
		return x.byMark[ipvs.Key{Family: ipvs.FamilyOf(vip), FWMark: binary.BigEndian.Uint32(vip.AsSlice())}]
	}
	if svc := x.byPort[ipvs.Key{Protocol: c.Protocol, Addr: vip, Port: port}]; svc != nil {
		return svc
	}
	for _, r := range x.byRange[ipvs.Key{Protocol: c.Protocol, Addr: vip}] {
		if r.First <= port && port <= r.Last {
			return r.service
		}
	}
	return x.byServer[c.Destination.Addr()]
}

// isTemplate reports whether an entry assigns a persistent client to a server.
func isTemplate(c *ipvs.Connection) bool { return c.Client.Port() == 0 }

// isHalfOpen reports whether the client of a connection has not completed its handshake.
func isHalfOpen(c *ipvs.Connection) bool {
	return c.State == "SYN_RECV" || c.State == "INIT" || c.State == "INIT1"
}
