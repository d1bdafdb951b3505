package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/firewall"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/ipvs"
)

const limitsPage = "networks.md#limits-on-new-connections"

// limitedPackets finds limits on new connections that hit all packets of a service. IPVS forwards packets before connection tracking
// records them, so none is ever established.
func limitedPackets(f *Facts) []Finding { return f.limitsOf(f.services()) }

// BypassedLimits returns the findings of that kind for the services that can take the shortcut. It examines this host. Before 0.11, the
// shortcut hid these rules.
func BypassedLimits(ctx context.Context, file *spec.File) []Finding {
	f := &Facts{Director: file, Manual: manualDirectory()}
	f.run(ctx, reader{"the interfaces", readLinks}, reader{"settings of the kernel", readSettings(f.settingKeys())},
		reader{"the rules of the firewall", readFirewall(nil)})
	return f.limitsOf(slices.DeleteFunc(f.services(), func(s *spec.Service) bool { return !canTakeShortcut(s) }))
}

func (f *Facts) limitsOf(services []*spec.Service) (out []Finding) {
	if len(f.Firewall) == 0 || f.Settings[ipvsConntrack] == "1" {
		return nil
	}
	for _, s := range services {
		if !hasFlows(s) {
			continue
		}
		for _, ports := range allPortsOf(s) {
			x := expected{Packet: f.clientPacket(s, ports.First), ports: ports}
			x.Flags = firewall.ACK
			c, r := firewall.LimitOfNew(f.Firewall, x.Packet)
			if r == nil {
				continue
			}
			rule := cmp.Or(r.Text, fmt.Sprint("handle ", r.Number))
			out = append(out, Finding{Command: f.exemptFromLimit(c, r, &x), vip: x.To,
				What:   fmt.Sprintf("a limit on new connections counts every packet to %s (chain %s of table %s: %s)", x.To, c.Name, c.Table, rule),
				Breaks: fmt.Sprintf("connections to service %q stall or break after a few packets", s.Name)})
		}
	}
	return out
}

// exemptFromLimit returns the command that leaves only the SYNs of a service to a limit. The rules of firewalld cannot match flags, and
// UDP has none: accepting its packets would also admit the clients that later rules drop.
func (f *Facts) exemptFromLimit(c *firewall.Chain, r *firewall.Rule, p *expected) string {
	if strings.HasPrefix(c.Name, "filter_IN_") || strings.HasPrefix(c.Name, "IN_") { // a zone of firewalld
		return "firewall-cmd --list-rich-rules  # replace the one with the limit by one without: " + f.page(limitsPage)
	}
	table, chain := quoting.Shell(c.Table), quoting.Shell(c.Name)
	if p.Protocol != "tcp" {
		list := fmt.Sprintf("%s -t %s -S %s", c.Tool, table, chain)
		if c.Tool == "nft" {
			list = fmt.Sprintf("nft -a list chain %s %s %s", c.Family, table, chain)
		}
		return fmt.Sprintf("%s  # exclude UDP port %s of %s from the limit: %s", list, p.portText("-"), p.To, f.page(limitsPage))
	}
	if c.Tool == "nft" {
		return fmt.Sprintf("nft insert rule %s %s %s handle %d %s daddr %s tcp dport %s 'tcp flags & syn == 0' accept",
			c.Family, table, chain, r.Number, p.Family(), p.To, p.portText("-"))
	}
	accept := fmt.Sprintf("-d %s -p tcp --dport %s ! --syn -j ACCEPT", p.To, p.portText(":"))
	if prefix, isUFW := strings.CutSuffix(c.Name, "-user-input"); isUFW { // ufw rewrites that chain with each change
		file := "/etc/ufw/before" + strings.TrimPrefix(prefix, "ufw") + ".rules" // the chains for IPv6 begin with ufw6
		return fmt.Sprintf("%s -I %s-before-input %s  # and in %s: %s", c.Tool, prefix, accept, file, f.page(limitsPage))
	}
	return fmt.Sprintf("%s -t %s -I %s %d %s", c.Tool, table, chain, r.Number, accept)
}

// hasFlows reports whether a service has a VIP, and flows of TCP or UDP with several packets.
func hasFlows(s *spec.Service) bool {
	if s.Transport() == ipvs.UDP {
		return s.VIP().IsValid() && s.Flags&ipvs.OnePacket == 0
	}
	return s.VIP().IsValid() && s.Transport() == ipvs.TCP
}

// allPortsOf is like portsOf, but includes a service for all ports.
func allPortsOf(s *spec.Service) []spec.PortRange {
	if ports := portsOf(s); len(ports) > 0 {
		return ports
	}
	return []spec.PortRange{{First: 0, Last: 0xffff}}
}
