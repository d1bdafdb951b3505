package doctor

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/drover-lb/drover/internal/host/firewall"
	"github.com/drover-lb/drover/internal/quoting"
)

// droppedICMP finds VIPs for which the firewall drops the errors of path MTU discovery. Connection tracking does not know the connections
// that IPVS forwards, so their errors are never RELATED.
func droppedICMP(f *Facts) (out []Finding) {
	seen := make(map[netip.Addr]bool)
	for _, s := range f.services() {
		vip := s.VIP()
		link, isVIP := f.arrivalLink(vip)
		if !isVIP || seen[vip] || f.translatesFor(vip) { // source NAT tracks the connections
			continue
		}
		seen[vip] = true
		p := firewall.Packet{Link: link, Protocol: firewall.ICMP4, To: vip, State: "invalid"}
		if vip.Is6() {
			p.Protocol = firewall.ICMP6
		}
		if firewall.DroppingChain(f.Firewall, p) == nil {
			continue
		}
		p.State = "untracked" // otherwise firewall-invalid has the fix
		c := firewall.DroppingChain(f.Firewall, p)
		if c == nil || f.lostToKubeProxy(p) {
			continue
		}
		out = append(out, Finding{What: fmt.Sprintf("the firewall drops ICMP errors to %s", vip), vip: vip, Command: acceptTooBig(c, &p),
			Breaks: "large responses hang for clients behind a link with a smaller MTU"})
	}
	return out
}

// acceptTooBig returns the command that accepts an error of path MTU discovery before the chain that drops it.
func acceptTooBig(c *firewall.Chain, p *firewall.Packet) string {
	name, kind := strings.Replace(p.Protocol, firewall.ICMP6, "icmpv6", 1), firewall.TooBigType(p.Protocol)
	if c.Tool == "nft" {
		return fmt.Sprintf("nft insert rule %s %s %s %s type %s accept", c.Family, quoting.Shell(c.Table), quoting.Shell(c.Name), name, kind)
	}
	return fmt.Sprintf("%s -t %s -I %s -p %s --%[4]s-type %s -j ACCEPT", c.Tool, c.Table, quoting.Shell(c.Name), name, kind)
}
