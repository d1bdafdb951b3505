// Package loss calculates which addresses and connections a change of the specification takes away from clients. Previews, min_servers and
// verifications all use it.
package loss

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"sync"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

// Kind is what a [Loss] takes away.
type Kind int

const (
	Service  Kind = iota // a service of the kernel or its VIP, with all connections
	Ports                // some ports of a list
	Server               // a real server, with its connections
	VIP                  // an address of the directors, with the connections of their programs
	Listener             // an address of the distributors
)

// Loss is something that a change takes away.
type Loss struct {
	Kind    Kind
	Subject string           // such as `service "web"`
	Text    string           // the rest of the sentence, such as "loses its VIP 192.0.2.1"
	Service *spec.Service    // before the change; nil for VIP and Listener
	Server  *spec.RealServer // only for Server
	Addr    netip.Addr       // invalid for a service by firewall mark
	Closed  []spec.PortRange // the ports of Addr that nothing serves afterwards, under any name
}

var allPorts = []spec.PortRange{{Last: math.MaxUint16}}

// remainder indexes the specification after a change.
type remainder struct {
	byVIP     map[netip.Addr][]*spec.Service
	names     map[string]bool
	removed   map[netip.Addr]bool // VIPs
	listeners func() []netip.AddrPort
}

// Of returns what replacing old by next takes away. Both include the members of their pools.
func Of(old, next *spec.Spec) (out []Loss) {
	r := remainder{byVIP: make(map[netip.Addr][]*spec.Service), names: make(map[string]bool), removed: make(map[netip.Addr]bool),
		listeners: sync.OnceValue(func() []netip.AddrPort { return listenersOf(&next.Distribution) })}
	for i := range next.Services {
		s := &next.Services[i]
		r.byVIP[s.VIP()], r.names[s.Name] = append(r.byVIP[s.VIP()], s), true
	}
	for i := range old.VIPs {
		r.removed[old.VIPs[i].Prefix.Addr()] = true
	}
	for i := range next.VIPs {
		delete(r.removed, next.VIPs[i].Prefix.Addr())
	}
	for _, p := range Pairs(old, next) {
		if p.Was != nil && (r.removed[p.Was.VIP()] || p.Changed()) {
			out = append(out, r.ofService(p.Was, p.Now)...)
		}
	}
	for i := range old.VIPs {
		if a := old.VIPs[i].Prefix.Addr(); r.removed[a] {
			out = append(out, Loss{Kind: VIP, Subject: "VIP " + a.String(), Text: "is removed", Addr: a, Closed: allPorts})
		}
	}
	if slices.Equal(old.Distribution.Listeners, next.Distribution.Listeners) {
		return out
	}
	for _, at := range listenersOf(&old.Distribution) {
		if !slices.ContainsFunc(r.listeners(), func(l netip.AddrPort) bool { return l.Port() == at.Port() && overlap(l.Addr(), at.Addr()) }) {
			out = append(out, Loss{Kind: Listener, Subject: "the listener on " + at.String(), Text: "is removed", Addr: at.Addr(),
				Closed: []spec.PortRange{{First: at.Port(), Last: at.Port()}}})
		}
	}
	return out
}

func (r *remainder) ofService(was, now *spec.Service) (out []Loss) {
	l := Loss{Subject: fmt.Sprintf("service %q", was.Name), Service: was, Addr: was.VIP(), Closed: r.closed(was)}
	switch {
	case now == nil:
		l.Text = "is removed from " + was.Endpoint()
		return []Loss{l}
	case r.removed[was.VIP()]:
		l.Text = "loses its VIP " + was.VIP().String()
		return []Loss{l}
	case was.MultiPort() && len(l.Closed) > 0:
		l.Kind, l.Text = Ports, fmt.Sprintf("loses some of its ports, from %s to %s", was.Ports.List, now.Ports.List)
		out = append(out, l)
	}
	for _, d := range removedServers(was, now) {
		l.Kind, l.Text, l.Server, l.Closed = Server, "loses the real server "+d.Name, d, nil
		out = append(out, l)
	}
	return out
}

// removedServers omits the real servers that only change their port, because these keep their connections.
func removedServers(was, now *spec.Service) (out []*spec.RealServer) {
	before, after := listdiff.Trim(was.RealServers, now.RealServers)
	kept := make(map[ipvs.DestKey]bool)
	for i := range after {
		kept[after[i].DestKey] = true
	}
	for _, former := range FormerPaths(was, now) {
		kept[former.DestKey] = true
	}
	for i := range before {
		if !kept[before[i].DestKey] {
			out = append(out, &before[i])
		}
	}
	return out
}

// closed returns the ports of a service that neither a service nor a listener has afterwards.
func (r *remainder) closed(was *spec.Service) []spec.PortRange {
	left, vip := PortsOf(was), was.VIP()
	if r.removed[vip] || !vip.IsValid() {
		return left
	}
	for _, s := range r.byVIP[vip] {
		if s.Transport() == was.Transport() {
			left = subtract(left, PortsOf(s)...)
		}
	}
	if was.Transport() != ipvs.TCP || len(r.byVIP[vip]) > 0 || r.names[was.Name] {
		return left
	}
	for _, l := range r.listeners() { // distributors on the directors' hosts serve a VIP without services
		if overlap(l.Addr(), vip) {
			left = subtract(left, spec.PortRange{First: l.Port(), Last: l.Port()})
		}
	}
	return left
}

// PortsOf returns the ports of a service. The caller must not modify them.
func PortsOf(s *spec.Service) []spec.PortRange {
	switch {
	case s.MultiPort():
		return s.Ports.Ranges()
	case s.Port == 0:
		return allPorts
	}
	return []spec.PortRange{{First: s.Port, Last: s.Port}}
}

func subtract(from []spec.PortRange, ranges ...spec.PortRange) []spec.PortRange {
	for _, x := range ranges {
		var left []spec.PortRange
		for _, r := range from {
			if r.First < x.First {
				left = append(left, spec.PortRange{First: r.First, Last: min(r.Last, x.First-1)})
			}
			if r.Last > x.Last {
				left = append(left, spec.PortRange{First: max(r.First, x.Last+1), Last: r.Last})
			}
		}
		from = left
	}
	return from
}

// overlap reports whether two addresses of listeners share clients. "::" also accepts IPv4.
func overlap(a, b netip.Addr) bool {
	covers := func(a, b netip.Addr) bool { return a.IsUnspecified() && (a.Is6() || b.Is4()) }
	return a == b || covers(a, b) || covers(b, a)
}

func listenersOf(d *spec.Distribution) (out []netip.AddrPort) {
	if d.Empty() {
		return nil
	}
	f, err := distconf.ParseShared("", d.Format())
	for i := 0; err == nil && i < len(f.Listeners); i++ {
		out = append(out, f.Listeners[i].Addresses()...)
	}
	return out
}
