package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/prometheus/procfs"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/ipvs"
)

// listedPorts limits the ports and the VIPs in the advice.
const listedPorts = 20

// socket is a socket of this host that accepts new clients.
type socket struct {
	at       netip.AddrPort
	protocol ipvs.Protocol
}

// readSockets lists the sockets of a director. They only serve for advice, so a table that cannot be read counts as empty.
func readSockets(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		const unconnected, listening = 7, 10 // TCP_CLOSE and TCP_LISTEN
		proc, err := procfs.NewDefaultFS()
		if f.Director == nil || err != nil {
			return func(*Facts) {}, nil
		}
		var out []socket
		add := func(protocol ipvs.Protocol, state uint64, table procfs.NetIPSocket) {
			for _, line := range table {
				if a, ok := netip.AddrFromSlice(line.LocalAddr); ok && line.St == state {
					out = append(out, socket{netip.AddrPortFrom(a.Unmap(), uint16(line.LocalPort)), protocol})
				}
			}
		}
		//lint:ignore SA1019 the replacement needs the module tcp_diag, and a director has few sockets
		for _, read := range []func() (procfs.NetTCP, error){proc.NetTCP, proc.NetTCP6} {
			table, _ := read()
			add(ipvs.TCP, listening, procfs.NetIPSocket(table))
		}
		for _, read := range []func() (procfs.NetUDP, error){proc.NetUDP, proc.NetUDP6} {
			table, _ := read()
			add(ipvs.UDP, unconnected, procfs.NetIPSocket(table))
		}
		slices.SortFunc(out, func(a, b socket) int {
			return cmp.Or(cmp.Compare(a.protocol, b.protocol), cmp.Compare(a.at.Port(), b.at.Port()))
		})
		return func(f *Facts) { f.sockets = out }, nil
	}
}

// receivesAt reports whether the socket gets the packets to an address. One on :: is assumed to accept IPv4 too.
func (s socket) receivesAt(a netip.Addr) bool {
	own := s.at.Addr()
	everywhere := own == netip.IPv6Unspecified() || (own.IsUnspecified() && a.Is4())
	return own == a || everywhere
}

// takenBy reports whether IPVS gives the packets to the socket's port to a service.
func (s socket) takenBy(x *spec.Service) bool {
	own, spare := x.PortRanges()
	covers := func(r spec.PortRange) bool { return r.First <= s.at.Port() && s.at.Port() <= r.Last }
	return x.Transport() == s.protocol && slices.ContainsFunc(slices.Concat(own, spare), covers)
}

// openPorts lists the programs' ports that answer at balanced VIPs. A floating address exists for such programs.
func openPorts(f *Facts) []Finding {
	if f.Director == nil {
		return nil
	}
	s := &f.Director.Spec
	services := make(map[netip.Addr][]*spec.Service)
	for i := range s.Services {
		services[s.Services[i].VIP()] = append(services[s.Services[i].VIP()], &s.Services[i])
	}
	var vips, ports []string
	for _, v := range s.VIPs {
		a := v.Prefix.Addr()
		byMark := slices.ContainsFunc(services[netip.Addr{}], func(x *spec.Service) bool { return x.Family == ipvs.FamilyOf(a) })
		if v.Closed || byMark || services[a] == nil {
			continue
		}
		open := f.portsAt(a, services[a])
		if len(open) > 0 {
			vips = append(vips, a.String())
		}
		ports = append(ports, slices.DeleteFunc(open, func(p string) bool { return slices.Contains(ports, p) })...)
	}
	if len(vips) == 0 {
		return nil
	}
	return []Finding{{ID: "open-ports",
		What:    fmt.Sprintf("programs of this host answer at %s, on %s", phrase.List(vips, listedPorts), phrase.List(ports, listedPorts)),
		Breaks:  "every client can reach them while this director is active",
		Command: "drover save  # unless that is intended, give those VIPs other_ports: closed: " + f.page("clients.md")}}
}

// portsAt returns the ports of an address that have a socket, but neither one of its services nor a listener.
func (f *Facts) portsAt(a netip.Addr, services []*spec.Service) (ports []string) {
	for _, x := range f.sockets {
		isListener := x.protocol == ipvs.TCP && slices.ContainsFunc(f.Director.Spec.Distribution.ListenerAddresses(),
			func(l netip.AddrPort) bool { return l.Port() == x.at.Port() })
		if x.receivesAt(a) && !isListener && !slices.ContainsFunc(services, x.takenBy) {
			ports = append(ports, fmt.Sprintf("%s port %d", x.protocol, x.at.Port()))
		}
	}
	return slices.Compact(ports)
}
