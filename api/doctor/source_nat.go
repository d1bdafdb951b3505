package doctor

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/firewall"
	"github.com/drover-lb/drover/ipvs"
)

// ipvsConntrack makes IPVS keep the entries of connection tracking, without which rules for source NAT have no effect on its packets.
const ipvsConntrack = "net.ipv4.vs.conntrack"

// translation returns the rule that certainly rewrites the source of the packets to a real server with masquerading; nil if none does.
func (f *Facts) translation(s *spec.Service, d *spec.RealServer) *firewall.Rule {
	if d.Forward != ipvs.Masq || !s.VIP().IsValid() {
		return nil
	}
	p := f.forwardedPacket(s, &d.Destination)
	p.Hooks, p.State, p.VIP = []string{"postrouting"}, "new", s.VIP()
	firewall.Trace(f.Firewall, &p)
	return p.TranslatedBy
}

// usesSourceNAT reports whether the operator has set up source NAT for a real server, even if incompletely. Without the setting, a rule
// that does not refer to IPVS or the VIP may be meant for other packets.
func (f *Facts) usesSourceNAT(s *spec.Service, d *spec.RealServer) bool {
	r := f.translation(s, d)
	return r != nil && (r.ForIPVS || f.Settings[ipvsConntrack] == "1")
}

// translatedServices returns the services with source NAT.
func (f *Facts) translatedServices() []*spec.Service {
	return slices.DeleteFunc(f.services(), func(s *spec.Service) bool {
		servers := s.RealServers[:min(len(s.RealServers), maxServers)]
		return !slices.ContainsFunc(servers, func(d spec.RealServer) bool { return f.usesSourceNAT(s, &d) })
	})
}

// translatesFor reports whether a service of a VIP has source NAT.
func (f *Facts) translatesFor(vip netip.Addr) bool {
	if f.memo.translated == nil {
		f.memo.translated = make(map[netip.Addr]bool)
		for _, s := range f.translatedServices() {
			f.memo.translated[s.VIP()] = true
		}
	}
	return f.memo.translated[vip]
}

// brokenSourceNAT finds source NAT that lacks connection tracking.
func brokenSourceNAT(f *Facts) (out []Finding) {
	var reported []netip.Addr
	for i, s := range f.translatedServices() {
		breaks := fmt.Sprintf("real servers of service %q see the addresses of clients, and may not reply through this director", s.Name)
		if i == 0 && f.Settings[ipvsConntrack] == "0" {
			out = append(out, Finding{What: "a rule sets up source NAT, but " + ipvsConntrack + " is 0", Breaks: breaks,
				repair: setSysctl{ipvsConntrack, "1"}})
		}
		p := f.clientPacket(s, s.FirstPort())
		firewall.Trace(f.Firewall, &p)
		if c := p.Untracked; c != nil && !slices.Contains(reported, p.To) {
			reported = append(reported, p.To)
			out = append(out, Finding{Breaks: breaks, Command: exempt(c, &p) + "  # or delete that rule",
				What: fmt.Sprintf("source NAT needs connection tracking, but the chain %s of table %s disables it for %s", c.Name, c.Table, p.To)})
		}
	}
	return out
}
