package server

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// explainOff sets why the cluster has taken real servers out of service. drained has the names of the drained ones in the specification.
func (m *member) explainOff(pools []admin.BalanceStatus, drained []string) {
	var reasons map[netip.AddrPort]string
	for _, p := range pools {
		for i := range p.Servers {
			s := &p.Servers[i]
			if s.State != "off" {
				continue
			}
			if listed, _, _ := strings.Cut(s.Name, "/"); slices.Contains(drained, s.Name) || slices.Contains(drained, listed) {
				s.Drained = true
				continue
			}
			if reasons == nil {
				reasons = m.offReasons()
			}
			at, _ := netip.ParseAddrPort(s.Address)
			s.OffReason = cmp.Or(reasons[at], reasons[netip.AddrPortFrom(at.Addr(), 0)])
		}
	}
}

// offReasons returns what agents and active directors report against real servers. Port 0 represents all ports of a host.
func (m *member) offReasons() map[netip.AddrPort]string {
	out := make(map[netip.AddrPort]string)
	for x := range m.downServers {
		out[x.at] = fmt.Sprintf("director %s reports it as down: %s", x.director, cmp.Or(x.Reason, "its checks fail"))
	}
	for _, a := range gossip.Agents(m.node) {
		if a.Draining {
			out[netip.AddrPortFrom(a.Address, 0)] = "its agent is being stopped"
		}
		for _, service := range slices.Sorted(maps.Keys(a.Down)) {
			if port, ok := portOfService(service); ok {
				out[netip.AddrPortFrom(a.Address, port)] = "its agent reports that " + a.Down[service]
			}
		}
	}
	return out
}
