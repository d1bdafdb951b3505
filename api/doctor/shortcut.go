package doctor

import (
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/firewall/bypass"
	"github.com/drover-lb/drover/ipvs"
)

// ShortcutHint is the suggestion for a specification that [SuitsShortcut] accepts.
const ShortcutHint = "no firewall rule of this host needs each packet, so shortcut: true below director: would forward busy connections " +
	"with less CPU time; the kernel's own counters then miss most packets (docs/how-it-works.md#the-shortcut)"

// SuitsShortcut reports whether a specification has TCP services that can take the shortcut, and the firewall of this host is known to
// permit that for all of them.
func SuitsShortcut(s *spec.Spec) bool {
	flows := shortcutFlows(s)
	return len(flows) > 0 && bypass.Possible(flows)
}

// SuggestsShortcut reports whether the director's file leaves the shortcut unset, although it suits this host. It reads the firewall.
func (f *Facts) SuggestsShortcut() bool { return f.lacksShortcut() && SuitsShortcut(&f.Director.Spec) }

func (f *Facts) lacksShortcut() bool {
	if f.Director == nil || (len(f.reported) > 0 && !slices.Contains(f.reported, Director)) {
		return false
	}
	return !f.Director.Director.Shortcut && !f.Director.Director.ShortcutDeclined && f.Settings[ipvsConntrack] != "1"
}

// shortcutFlows omits UDP, whose flows are mostly too short to gain anything.
func shortcutFlows(s *spec.Spec) (flows []bypass.Flow) {
	for i := range s.Services {
		x := &s.Services[i]
		if x.Transport() != ipvs.TCP || !canTakeShortcut(x) {
			continue
		}
		for _, ports := range allPortsOf(x) {
			flows = append(flows, bypass.Flow{To: x.VIP(), Protocol: uint8(ipvs.TCP), FirstPort: ports.First, LastPort: ports.Last})
		}
	}
	return flows
}

// canTakeShortcut reports whether a service has flows with direct routing.
func canTakeShortcut(s *spec.Service) bool {
	routed := slices.ContainsFunc(s.RealServers, func(r spec.RealServer) bool { return r.Forward == ipvs.DirectRoute })
	routedPool := s.Pool != "" && !s.Tunnel.On
	return hasFlows(s) && (routed || routedPool)
}
