package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/arp"
)

// readDuplicates finds the addresses for which several neighbours answer. It tests nodes only if they cannot communicate: unless
// a host suppresses ARP, as real servers do, each of its interfaces in the network answers.
func readDuplicates(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		var list []Answers
		add := func(a netip.Addr) {
			l := f.link(f.interfaceOf(f.addressNear(a).Addr()))
			if l != nil && l.Ethernet && len(list) < 4*atOnce && !slices.ContainsFunc(list, func(x Answers) bool { return x.VIP == a }) {
				list = append(list, Answers{VIP: a, Link: l.Name, Self: f.local(a)})
			}
		}
		for _, n := range f.Nodes {
			if n.Refused || n.Silent || n.Deaf {
				add(n.Address.Addr())
				add(f.cluster().Address.Addr())
			}
		}
		if f.RealServer != nil && len(f.realServerVIPs()) > 0 {
			add(f.RealServer.Address)
		}
		for _, s := range f.Servers {
			add(s.Addr)
		}
		forEach(len(list), func(i int) {
			r, _ := arp.Prober{Interval: quiet / 3}.Probe(ctx, list[i].Link, list[i].VIP, quiet) // readAnswers has the same errors
			for _, x := range r.Answers {
				list[i].Others = append(list[i].Others, Host{MAC: x.MAC})
			}
		})
		list = slices.DeleteFunc(list, func(a Answers) bool { return len(a.Others) == 0 || len(a.Others) == 1 && !a.Self })
		return func(f *Facts) { f.duplicates = list }, nil
	}
}

func duplicateAddresses(f *Facts) (out []Finding) {
	for _, a := range f.duplicates {
		var hosts []string
		if a.Self {
			hosts = append(hosts, "this host")
		}
		for _, h := range a.Others {
			hosts = append(hosts, h.MAC.String())
		}
		out = append(out, Finding{What: fmt.Sprintf("several hosts have the address %s: %s", a.VIP, strings.Join(hosts, ", ")),
			Breaks:  "its packets reach any of them",
			Command: fmt.Sprintf("ip address del %s dev INTERFACE  # on the host that must not have it", a.VIP)})
	}
	return out
}

// misdirected reports whether a duplicate address explains why this host cannot communicate with a node.
func (f *Facts) misdirected(n *Node) bool {
	return slices.ContainsFunc(f.duplicates, func(a Answers) bool { return a.Self || a.VIP == n.Address.Addr() })
}
