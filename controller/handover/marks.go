package handover

import (
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// withMarks completes connections of services by firewall mark with that mark, and returns list. The receiving kernel needs it to find the
// real server, without which it drops the packets of a tunnel.
func (f *Facts) withMarks(list []ipvs.Synced) []ipvs.Synced {
	var marked []*plan.Service
	for i := range f.Table.Services {
		if s := &f.Table.Services[i]; s.FWMark != 0 {
			marked = append(marked, s)
		}
	}
	for i := range list {
		x := &list[i]
		for _, s := range marked {
			if d := s.Find(ipvs.DestKey{Addr: x.Destination.Addr()}); d != nil && f.selects(s.Key, &x.Connection) {
				x.FWMark, x.Forward = s.FWMark, d.Forward
				if _, certain := f.Ports[s.Key]; certain {
					break
				}
			}
		}
	}
	return list
}

// selects reports whether a connection belongs to a service by mark. The user's own rules are unknown, so their services may have any
// connection without a service by address.
func (f *Facts) selects(service ipvs.Key, x *ipvs.Connection) bool {
	vip := x.Virtual.Addr()
	if p, ok := f.Ports[service]; ok {
		return p.Addr == vip && p.Protocol == x.Protocol && p.Contains(x.Virtual.Port())
	}
	all := ipvs.Key{Family: ipvs.FamilyOf(vip), Protocol: x.Protocol, Addr: vip}
	one := all
	one.Port = x.Virtual.Port()
	return service.Family == all.Family && f.Table.Find(one) == nil && f.Table.Find(all) == nil
}
