package services

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/ipvs"
)

// Explain describes the state of services and their servers.
func Explain(list []api.Service, p output.Paint, now time.Time) string {
	var b strings.Builder
	why := func(indent string, reasons []api.Reason) {
		for _, r := range reasons {
			fmt.Fprintf(&b, "%s- %s (%s", indent, r.Text, r.Source)
			if r.Since != nil {
				fmt.Fprintf(&b, ", for %s", output.Ago(now.Sub(*r.Since)))
			}
			b.WriteString(")\n")
			if r.Change != "" {
				fmt.Fprintf(&b, "%s  to change that: %s\n", indent, r.Change)
			}
		}
	}
	list, omitted := omitRepeated(list)
	for _, s := range list {
		fmt.Fprintf(&b, "service %s (%s) is %s", s.Name, s.Service, p.State(s.State))
		if by := ServedBy(&s); by != "" {
			fmt.Fprintf(&b, ", served by %s", by)
		}
		if s.Source != "" {
			fmt.Fprintf(&b, "; it belongs to source %s", s.Source)
		}
		b.WriteString("\n")
		explainRouters(&b, &s)
		if len(s.Shares) > 0 {
			fmt.Fprintf(&b, "  - shares of the new clients: %s\n", api.DescribeShares(s.Shares))
		}
		why("  ", s.Reasons)
		explainHandshakes(&b, "  ", s.Handshakes)
		if s.Echo == string(echo.Unverified) {
			b.WriteString("  - the path through the gateway is not verified: it has never returned an echo\n")
		}
		healthy := healthyServers(&s)
		if len(healthy) > 1 {
			b.WriteString(summarizeServers(healthy))
		}
		for _, d := range s.Servers {
			if len(healthy) > 1 && isHealthy(&d) {
				continue
			}
			fmt.Fprintf(&b, "  real server %s (%s) is %s", d.Name, strings.TrimSuffix(d.Server, ":0"), p.State(stateOf(&d)))
			if d.Since != nil {
				fmt.Fprintf(&b, ", for %s", output.Ago(now.Sub(*d.Since)))
			}
			fmt.Fprintf(&b, ": weight %d, %d active and %d inactive connections\n", d.Weight, d.Counts.Active, d.Counts.Inactive)
			if len(d.Reasons) == 0 {
				from := "it is listed in the specification"
				if s.Source != "" {
					from = "it is listed in source " + s.Source
				} else if !d.Listed {
					from = fmt.Sprintf("%s is a member of the pool %s, with the VIP bound and ARP suppressed", d.Node, cmp.Or(d.Pool, s.Pool))
				}
				fmt.Fprintf(&b, "    - no problem: %s\n", from)
			}
			if d.Adaptive != nil {
				fmt.Fprintf(&b, "    - %s\n", d.Adaptive.Text)
			}
			why("    ", d.Reasons)
			explainHandshakes(&b, "    ", d.Handshakes)
		}
	}
	return b.String() + omitted
}

func explainHandshakes(b *strings.Builder, indent string, h *admin.Handshakes) {
	if h != nil {
		fmt.Fprintf(b, "%s- %s\n", indent, h.Text())
	}
}

// explainRouters describes how clients reach an anycast VIP.
func explainRouters(b *strings.Builder, s *api.Service) {
	switch {
	case s.Announce == "":
		return
	case s.Announce == "none":
		b.WriteString("  - all directors serve it at the same time; another program advertises it to the routers (announce: none)\n")
	case len(s.Directors) > 1:
		b.WriteString("  - all directors serve it at the same time, and routers share its connections among them (announce: bgp)\n")
	case len(s.Directors) == 0 && len(s.Behind) > 0: // all have withdrawn their routes
		for _, name := range output.SortedKeys(s.Behind) {
			fmt.Fprintf(b, "  - %s does not advertise it over BGP: %s\n", name, s.Behind[name])
		}
		return
	default:
		b.WriteString("  - it is advertised to routers over BGP (announce: bgp)\n")
	}
	if s.Active != "" && len(s.Directors) > 1 {
		fmt.Fprintf(b, "  - %s decides for all which real servers get connections\n", s.Active)
	}
	for _, name := range output.SortedKeys(s.Behind) {
		fmt.Fprintf(b, "  - routers should prefer the other directors to %s: %s\n", name, s.Behind[name])
	}
}

// ExplainLocalClients explains why the director that holds a VIP cannot connect to it; text is the name that the user gave.
func ExplainLocalClients(list []api.Service, text string) string {
	if !slices.ContainsFunc(list, func(s api.Service) bool {
		return s.IsAt(text) && slices.ContainsFunc(s.Servers, func(d api.Server) bool { return d.Forward == ipvs.DirectRoute.String() })
	}) {
		return ""
	}
	return fmt.Sprintf("clients on the director that has %s get no reply: real servers have the VIP too, so their replies do not leave them. Test from another host\n", text)
}

func healthyServers(s *api.Service) (out []api.Server) {
	for i := range s.Servers {
		if isHealthy(&s.Servers[i]) {
			out = append(out, s.Servers[i])
		}
	}
	return out
}

// isHealthy reports whether a real server has no problem to explain.
func isHealthy(d *api.Server) bool {
	connects := d.Handshakes == nil || d.Handshakes.Failed+d.Handshakes.Unanswered == 0
	noRemarks := len(d.Reasons) == 0 && d.Adaptive == nil
	return d.State == admin.In && noRemarks &&
		connects
}

// summarizeServers describes healthy real servers in one line.
func summarizeServers(list []api.Server) string {
	var names []string
	weight, active := uint64(0), uint64(0)
	for i := range list {
		names = append(names, list[i].Name)
		weight += uint64(list[i].Weight)
		active += list[i].Counts.Active
	}
	return fmt.Sprintf("  %d real servers are in, with weight %d and %s in total: %s\n", len(list), weight,
		phrase.Plural(int(active), "active connection"), phrase.List(names, maxNamed))
}

// maxNamed limits the healthy real servers listed in a summary.
const maxNamed = 10
