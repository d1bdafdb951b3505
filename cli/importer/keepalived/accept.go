package keepalived

import (
	"slices"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/ipvs"
)

// closeVIPs translates no_accept. It needs all services.
func (c *converter) closeVIPs(v *instance) {
	n := v.node.get("accept", "no_accept")
	if n == nil || n.Words[0] == "accept" {
		return
	}
	if v.owner {
		n.mark(importer.Translated, "it has no effect with priority 255")
		return
	}
	n.approximate("the VIPs still answer pings, and at the ports of their services")
	for i := v.first; i < v.end; i++ {
		vip := &c.out.VIPs[i]
		family := ipvs.FamilyOf(vip.Prefix.Addr())
		byMark := func(s importer.Service) bool { return s.FWMark != 0 && !s.MultiPort() && s.Family == family }
		if slices.ContainsFunc(c.out.Services, byMark) {
			n.refuse("the ports of a service with an fwmark are unknown, so %s stays open: close it in the firewall", vip.Prefix.Addr())
		} else {
			vip.Closed = true
		}
	}
}
