package handover

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// Table returns the kernel's table of connections for the current services and roles. Any goroutine can use it. Its corrections stay on
// this host, because other directors may know more.
func (h *Handover) Table() *conntable.Table {
	f := h.o.Loop.Facts()
	held := f.in(f.Active)
	held[netip.Addr{}], f.Daemon.TTL = len(f.Active) > 0, 0
	return &conntable.Table{Kernel: h.o.Kernel, Daemon: f.Daemon, Reader: h.reader, Route: f.router(),
		Holds: func(vip netip.Addr) bool { return held[vip] }}
}

// router returns a function that finds the service and real server of a connection. The receiving kernel needs the mark of a service to
// find the server, without which it drops the packets of a tunnel.
func (f *Facts) router() func(conntable.Entry) (conntable.Route, bool) {
	var several, marked []*plan.Service // services by the director's marks, and by the user's own
	for i := range f.Table.Services {
		s := &f.Table.Services[i]
		if _, ok := f.Ports[s.Key]; ok {
			several = append(several, s)
		} else if s.FWMark != 0 {
			marked = append(marked, s)
		}
	}
	return func(e conntable.Entry) (conntable.Route, bool) {
		vip := e.Virtual.Addr()
		one := ipvs.Key{Family: ipvs.FamilyOf(vip), Protocol: e.Protocol, Addr: vip, Port: e.Virtual.Port()}
		if e.Protocol == 0 && e.Client.Port() == 0 { // the template of a service by mark has the mark as its address
			return f.routeTo(f.Table.Find(ipvs.Key{Family: one.Family, FWMark: binary.BigEndian.Uint32(vip.AsSlice())}), e.Destination)
		}
		if i := slices.IndexFunc(several, func(s *plan.Service) bool {
			p := f.Ports[s.Key]
			return p.Addr == vip && p.Protocol == e.Protocol && p.Contains(one.Port)
		}); i >= 0 {
			return f.routeTo(several[i], e.Destination)
		}
		for _, k := range []ipvs.Key{one, {Family: one.Family, Protocol: one.Protocol, Addr: vip}} {
			if s := f.Table.Find(k); s != nil {
				return f.routeTo(s, e.Destination)
			}
		}
		for _, s := range marked { // the user's rules are unknown, so their services may have any other connection
			if r, ok := f.routeTo(s, e.Destination); ok && s.Family == one.Family {
				return r, true
			}
		}
		return conntable.Route{}, false
	}
}

// routeTo returns the route to a real server of a service, which may be nil.
func (f *Facts) routeTo(s *plan.Service, to netip.AddrPort) (r conntable.Route, ok bool) {
	if s == nil {
		return r, false
	}
	d := s.Find(ipvs.DestKey{Addr: to.Addr(), Port: to.Port()})
	if d == nil {
		d = s.Find(ipvs.DestKey{Addr: to.Addr()}) // for all ports
	}
	if d == nil {
		return conntable.Route{NoServer: true}, false
	}
	r = conntable.Route{FWMark: s.FWMark, Forward: d.Forward, VIP: s.Addr}
	if s.FWMark != 0 {
		r.VIP = f.Ports[s.Key].Addr
	}
	if s.Timeout > 0 && s.PE == "" { // the templates of an engine are not identified by their addresses
		r.Persistence, r.Drained = time.Duration(s.Timeout)*time.Second, f.Drained[owned.Server{Service: s.Key, Server: d.DestKey}]
	}
	return r, true
}

// Reader returns the reader of the kernel's table of connections. Any goroutine can call it.
func (h *Handover) Reader() *conntable.Reader { return h.reader }
