package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/firewall"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/ipvs"
)

// outerProtocol returns the protocol of encapsulated packets, as in a [firewall.Packet].
func outerProtocol(kind string, inner6 bool) string {
	switch {
	case kind == "gue":
		return "udp"
	case kind == "gre":
		return "47"
	case inner6:
		return "41"
	}
	return "4"
}

// droppedTunnels finds rules of a real server that drop encapsulated packets, before or after their decapsulation.
func droppedTunnels(f *Facts) (out []Finding) {
	add := func(what, command string) {
		if !slices.ContainsFunc(out, func(x Finding) bool { return x.What == what }) {
			out = append(out, Finding{What: what, Breaks: "the tunnel does not work", Command: command})
		}
	}
	if f.RealServer == nil {
		return nil
	}
	for _, t := range f.Tunnels {
		for _, director := range t.Directors {
			p := firewall.Packet{Link: f.interfaceTowards(director), Protocol: outerProtocol(t.Type, t.VIP.Is6()), From: director,
				Port: t.Port, State: "new"}
			if c := firewall.DroppingChain(f.Firewall, p); c != nil {
				add(fmt.Sprintf("the firewall drops %s packets from the director %s", t.Type, director), f.acceptTunnel(c, &p))
			}
		}
		inner := firewall.Packet{Link: agentconf.TunnelDevicePrefix, Protocol: "tcp", To: t.VIP, State: "new", Tunnelled: true}
		c := firewall.DroppingChain(f.Firewall, inner)
		inner.Protocol = "udp"
		if c != nil && firewall.DroppingChain(f.Firewall, inner) != nil {
			add(fmt.Sprintf("the chain %s drops packets to %s when they leave the tunnel", c.Name, t.VIP), f.acceptDecapsulated(c, t.VIP))
		}
	}
	return out
}

// acceptTunnel returns the command that accepts encapsulated packets.
func (f *Facts) acceptTunnel(c *firewall.Chain, p *firewall.Packet) string {
	port := func(format string) string {
		if p.Port == 0 {
			return ""
		}
		return fmt.Sprintf(format, p.Port)
	}
	switch {
	case f.managed("ufw-") && p.Port != 0:
		return fmt.Sprintf("ufw allow proto udp from %s to any port %d", p.From, p.Port)
	case f.managed("ufw-"):
		return fmt.Sprintf("ufw allow from %s", p.From)
	case f.firewalld():
		what := "protocol value=" + p.Protocol
		if p.Port != 0 {
			what = port("port port=%d protocol=udp")
		}
		family := map[string]string{"ip": "ipv4", "ip6": "ipv6"}[p.Family()]
		return fmt.Sprintf("firewall-cmd --permanent --add-rich-rule='rule family=%s source address=%s %s accept' && firewall-cmd --reload",
			family, p.From, what)
	case c.Tool == "nft":
		return fmt.Sprintf("nft insert rule %s %s %s %s saddr %s meta l4proto %s%s accept",
			c.Family, quoting.Shell(c.Table), quoting.Shell(c.Name), p.Family(), p.From, p.Protocol, port(" th dport %d"))
	}
	return fmt.Sprintf("%s -t %s -I %s -p %s -s %s%s -j ACCEPT", c.Tool, c.Table, c.Name, p.Protocol, p.From, port(" --dport %d"))
}

// acceptDecapsulated returns the command that accepts packets to a VIP from the tunnel devices.
func (f *Facts) acceptDecapsulated(c *firewall.Chain, vip netip.Addr) string {
	switch {
	case f.firewalld() && c.Hook == "prerouting":
		return "sed -i 's/^IPv6_rpfilter=.*/IPv6_rpfilter=no/' /etc/firewalld/firewalld.conf && firewall-cmd --reload"
	case c.Tool == "nft":
		return fmt.Sprintf(`nft insert rule %s %s %s iifname '"%s*"' accept`,
			c.Family, quoting.Shell(c.Table), quoting.Shell(c.Name), agentconf.TunnelDevicePrefix)
	}
	return fmt.Sprintf("%s -t %s -I %s -i %s+ -d %s -j ACCEPT", c.Tool, c.Table, c.Name, agentconf.TunnelDevicePrefix, vip)
}

// narrowTunnels finds paths between directors and real servers that are narrower than the tunnels assume, unless the agent has
// lowered the MSS enough.
func narrowTunnels(f *Facts) (out []Finding) {
	for _, t := range f.TunnelPaths {
		p := t.Ping
		if !t.narrow() || f.daemon(t.Role) == nil {
			continue
		}
		adapted := t.fitted > 0 && t.fitted <= p.Largest
		if adapted && (t.Role == RealServer || !f.tunnelsDatagrams(t.To)) {
			continue
		}
		x := Finding{What: fmt.Sprintf("the tunnel assumes the MTU %d, but the largest packets that reach %s have %d bytes",
			p.Sent, t.To, p.Largest),
			Breaks: "large uploads may hang unless an agent lowers the MSS"}
		if adapted {
			x.Breaks = "large datagrams may be lost, because the agent can only lower the MSS of TCP"
		}
		if d := f.daemon(RealServer); t.Role == RealServer {
			x.Command = fmt.Sprintf("${EDITOR:-vi} %s  # tunnel: {mtu: %d}", quoting.Shell(d.File), p.Largest)
		} else {
			route := []string{"ip route replace", t.To.String()}
			if t.Gateway.IsValid() {
				route = append(route, via(t.To, t.Gateway))
			}
			x.Command = fmt.Sprintf("%s dev %s mtu %d  # and in the file of its agent, unless it is in a pool: tunnel: {mtu: %[3]d}",
				strings.Join(route, " "), quoting.Shell(p.Link), p.Largest)
		}
		out = append(out, x)
	}
	return out
}

// tunnelsDatagrams reports whether a service that is not limited to TCP may have a tunnel to a server.
func (f *Facts) tunnelsDatagrams(server netip.Addr) bool {
	return slices.ContainsFunc(f.services(), func(s *spec.Service) bool {
		listed := slices.ContainsFunc(s.RealServers, func(r spec.RealServer) bool { return r.Addr == server && r.Forward == ipvs.Tunnel })
		return cmp.Or(s.Ports.Protocol, s.Protocol) != ipvs.TCP && (listed || s.Tunnel.On && s.Pool != "")
	})
}
