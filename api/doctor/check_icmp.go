package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// The protocols of ICMP, as [packet] names them.
const (
	icmp4 = "icmp"
	icmp6 = "ipv6-icmp"
)

// tooBig has the ways to write the type of the error that path MTU discovery needs, by protocol.
var tooBig = map[string][]string{
	icmp4: {"destination-unreachable", "3", "3/4", "fragmentation-needed", "any", "255"},
	icmp6: {"packet-too-big", "2", "2/0"},
}

// ofICMPType matches the type of an ICMP message. Only the messages of [tooBig] are traced.
func ofICMPType(protocol string, negated bool, types []string) match {
	return func(p *packet) answer {
		if p.protocol != protocol {
			return no
		}
		return is(slices.ContainsFunc(types, func(t string) bool { return slices.Contains(tooBig[protocol], t) })).not(negated)
	}
}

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
		p := packet{link: link, protocol: icmp4, to: vip, state: "invalid"}
		if vip.Is6() {
			p.protocol = icmp6
		}
		if droppingChain(f.Firewall, p) == nil {
			continue
		}
		p.state = "untracked" // otherwise firewall-invalid has the fix
		c := droppingChain(f.Firewall, p)
		if c == nil || f.lostToKubeProxy(p) {
			continue
		}
		out = append(out, Finding{What: fmt.Sprintf("the firewall drops ICMP errors to %s", vip), vip: vip, Command: acceptTooBig(c, &p),
			Breaks: "large responses hang for clients behind a link with a smaller MTU"})
	}
	return out
}

// acceptTooBig returns the command that accepts an error of path MTU discovery before the chain that drops it.
func acceptTooBig(c *Chain, p *packet) string {
	name, kind := strings.Replace(p.protocol, icmp6, "icmpv6", 1), tooBig[p.protocol][0]
	if c.Tool == "nft" {
		return fmt.Sprintf("nft insert rule %s %s %s %s type %s accept", c.Family, quote(c.Table), quote(c.Name), name, kind)
	}
	return fmt.Sprintf("%s -t %s -I %s -p %s --%[4]s-type %s -j ACCEPT", c.Tool, c.Table, quote(c.Name), name, kind)
}
