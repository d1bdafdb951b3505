package doctor

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/quoting"
)

// ipvlanInterfaces finds VIPs of a real server whose packets would have to arrive on an ipvlan interface. Such interfaces share the MAC
// address of their parent, which selects one by the destination address (ipvlan_addr_lookup() in drivers/net/ipvlan/ipvlan_core.c).
func ipvlanInterfaces(f *Facts) (out []Finding) {
	for _, v := range f.realServerVIPs() {
		l, a := f.link(v.link), v.prefix.Addr()
		tunnelled := slices.ContainsFunc(f.Tunnels, func(t agentconf.Tunnel) bool { return t.VIP == a })
		if l == nil || l.kind != "ipvlan" {
			continue
		}
		if !tunnelled && !l.has(a) {
			out = append(out, Finding{What: fmt.Sprintf("%s is an ipvlan interface, which only receives packets for its own addresses", l.Name),
				Breaks:  fmt.Sprintf("directly routed packets to %s do not arrive; use a macvlan interface, or forwarding: tunnel", a),
				Command: "ip -details link show dev " + quoting.Shell(l.Name) + "  # replace it where the container's network is defined",
				vip:     a, certain: true})
		}
	}
	return out
}
