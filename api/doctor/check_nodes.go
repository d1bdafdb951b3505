package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/quoting"
)

// indirectServers finds real servers behind a router, which cannot forward packets for a VIP to them.
func indirectServers(f *Facts) (out []Finding) {
	for _, s := range f.Servers {
		switch {
		case s.None:
			out = append(out, Finding{What: fmt.Sprintf("there is no route to real server %s", s.Addr), Breaks: fmt.Sprintf("it gets no connections of service %q", s.Service),
				Command: fmt.Sprintf("ip route add %s dev %s", s.Addr, quoting.Shell(f.Director.Director.Interface))})
		case s.Gateway.IsValid() && s.Route.IsSingleIP():
			out = append(out, Finding{What: fmt.Sprintf("real server %s is reached through the router %s", s.Addr, s.Gateway), Breaks: fmt.Sprintf("direct routing only reaches neighbours, so it gets no connections of service %q", s.Service),
				Command: fmt.Sprintf("ip route del %s %s", s.Route, via(s.Addr, s.Gateway))})
		case s.Gateway.IsValid():
			out = append(out, Finding{What: fmt.Sprintf("real server %s is behind the router %s", s.Addr, s.Gateway), Breaks: fmt.Sprintf("direct routing only reaches neighbours, so it gets no connections of service %q", s.Service),
				Command: fmt.Sprintf("drover server edit --ipip %s %s  # if it supports tunnels", quoting.Shell(s.Service), s.Addr)})
		}
	}
	return out
}

// via returns the arguments of ip route for the gateway towards an address.
func via(to, gateway netip.Addr) string {
	if to.Is4() && gateway.Is6() {
		return "via inet6 " + gateway.String()
	}
	return "via " + gateway.String()
}

// program returns the daemon of a voter.
func (n *Node) program() string {
	if n.Director {
		return Daemon{Role: Director}.Program()
	}
	return Daemon{Role: RealServer}.Program()
}

func unreachableVoters(f *Facts) (out []Finding) {
	for _, n := range f.Nodes {
		host := n.Address.Addr().String()
		switch {
		case f.misdirected(&n):
		case n.Refused:
			out = append(out, Finding{What: fmt.Sprintf("no program listens on the cluster port of voter %s, %s", n.Name, n.Address), Breaks: "the cluster lacks its vote, and without a majority no director serves the virtual IPs",
				Host: host, Command: "systemctl enable --now " + n.program()})
		case n.Silent && n.Ping != nil && n.Ping.Answered:
			port := n.Address.Port()
			out = append(out, Finding{What: fmt.Sprintf("voter %s responds to ping, but not on TCP port %d", n.Name, port), Breaks: "a firewall blocks its vote, and without a majority no director serves the virtual IPs",
				Host: host, Command: fmt.Sprintf("iptables -I INPUT -p tcp --dport %d -j ACCEPT; iptables -I INPUT -p udp --dport %d -j ACCEPT", port, port)})
		case n.Silent:
			out = append(out, Finding{What: fmt.Sprintf("voter %s, %s, does not respond at all", n.Name, n.Address), Breaks: "the cluster lacks its vote, and without a majority no director serves the virtual IPs",
				Command: "ping " + host + "  # until its host and network have recovered"})
		}
	}
	return out
}

// slowVoters finds voters that respond too slowly for the lease. A majority must renew it in time. That takes one round trip, and another
// one if a datagram is lost.
func slowVoters(f *Facts) (out []Finding) {
	c := f.cluster()
	if c == nil {
		return nil
	}
	base := f.baseLease(c)
	for _, n := range f.Nodes {
		if n.RTT > base/4 {
			lease := "wan"
			if n.RTT > clusterconf.WANLease/4 {
				lease = (4*n.RTT + max(n.RTT, time.Second)).Truncate(time.Second).String()
			}
			out = append(out, Finding{
				What:    fmt.Sprintf("voter %s responds after %s, but leases last only %s", n.Name, n.RTT.Round(time.Millisecond), base),
				Breaks:  "the virtual IPs move or become unavailable whenever a datagram is late",
				Command: "${EDITOR:-vi} " + quoting.Shell(f.clusterFile()) + "  # cluster: {lease: " + lease + "}, on all nodes"})
		}
	}
	return out
}

// baseLease returns the length of leases while no node is delayed. Only a director knows which default applies, so other hosts assume the
// longer one.
func (f *Facts) baseLease(c *clusterconf.Options) time.Duration {
	if d := f.Director; c.ExplicitLease || d != nil && spec.CostOfMove(c, &d.Spec, d.RoleHooks) == "" {
		return c.Lease
	}
	return min(election.SteadyLease, c.LongestLease)
}

// clusterFile returns the file that contains the mapping `cluster`.
func (f *Facts) clusterFile() string {
	for _, d := range f.Daemons {
		if d.Role == Director && f.Director != nil && f.Director.Cluster != nil || d.Role == RealServer && f.RealServer != nil && f.RealServer.Cluster != nil || d.Role == Distributor && f.Distributor != nil && f.Distributor.Cluster != nil {
			return d.File
		}
	}
	return ""
}

func lostLargePackets(f *Facts) (out []Finding) {
	reported := make(map[string]bool)
	for _, n := range f.Nodes {
		p := n.Ping
		if p == nil || !p.Answered || p.Largest >= p.Sent || reported[p.Link] {
			continue
		}
		if f.Director == nil && slices.ContainsFunc(f.TunnelPaths, func(t TunnelPath) bool { return t.To == n.Address.Addr() }) {
			continue // see narrowTunnels
		}
		// If large packets reach another node, this host's interface and switch port are not the cause.
		host, command := n.Address.Addr().String(), fmt.Sprintf("ip link  # its interface and switch port need MTU %d", p.Sent)
		if !slices.ContainsFunc(f.Nodes, func(o Node) bool { return o.Ping != nil && o.Ping.Link == p.Link && o.Ping.Largest >= p.Sent }) {
			reported[p.Link] = true
			host, command = "", fmt.Sprintf("ip link set dev %s mtu %d", quoting.Shell(p.Link), p.Largest)
			if p.Largest < 1500 { // less than Ethernet carries
				command += "  # only if the whole network has that MTU; otherwise raise the MTU of the switch port"
			}
		}
		out = append(out, Finding{What: fmt.Sprintf("%s has MTU %d, but packets of that size do not reach %s; the largest that do have %d bytes", p.Link, p.Sent, n.Name, p.Largest),
			Breaks: "large packets are lost, for example those that synchronize connections between directors",
			Host:   host, Command: command})
	}
	return out
}

// aDirector returns the address of a director of the cluster; "" if there is none.
func (f *Facts) aDirector() string {
	if c := f.cluster(); c != nil {
		for _, v := range c.Peers() {
			if v.Director {
				return v.Address.Addr().String()
			}
		}
	}
	return ""
}

// readMembership asks the agent of a pool member without VIPs whether it serves distributors. It reports otherwise after a minute.
func readMembership(f *Facts, ask askFunc) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		if ask == nil || memberWithoutVIP(f) == nil {
			return nil, nil
		}
		agent, err := request(ctx, ask, agentSocket, api.GetAgentStatus)
		reported := slices.ContainsFunc(agent.Reported, func(r gossip.Reported) bool { return r.Topic == "membership" })
		used := err == nil && time.Since(agent.Started) > time.Minute && !reported
		return func(f *Facts) { f.needsNoVIP = used }, nil
	}
}

// memberWithoutVIP reports a member of a pool that has no VIP.
func memberWithoutVIP(f *Facts) []Finding {
	d := f.daemon(RealServer)
	if f.RealServer == nil || f.RealServer.Pool == "" || d == nil || d.PID == 0 || f.Links == nil || len(f.realServerVIPs()) > 0 ||
		f.needsNoVIP {
		return nil
	}
	return []Finding{{What: fmt.Sprintf("this member of pool %s has no virtual IP", f.RealServer.Pool), Breaks: "directors send it no connections", Host: f.aDirector(),
		Command: "drover explain " + quoting.Shell(f.RealServer.Cluster.Name) + "  # shows why"}}
}

func unansweredVIPs(f *Facts) (out []Finding) {
	for _, a := range f.Answers {
		// For a real server, a VIP in another subnet may be on the other side of the director.
		l := f.link(a.Link)
		_, own := f.arrivalLink(a.VIP)
		near := own || l != nil && l.on(a.VIP)
		if a.Self || len(a.Others) > 0 || !near {
			continue
		}
		x := Finding{What: fmt.Sprintf("no host answers for %s on %s", a.VIP, a.Link), Breaks: "clients cannot reach it", Command: "drover status  # shows why no director has it"}
		if f.Director == nil {
			x.Host = f.aDirector()
		}
		out = append(out, x)
	}
	return out
}

// contestedVIPs finds VIPs for which several hosts answer. It names the hosts that are not directors, or all of them if that is unknown.
func contestedVIPs(f *Facts) (out []Finding) {
	directors := make(map[string]bool)
	if c := f.cluster(); c != nil {
		for _, v := range c.Voters {
			directors[v.Address.Addr().String()] = v.Director
		}
	}
	for _, a := range f.Answers {
		n := len(a.Others)
		if a.Self {
			n++
		}
		if n < 2 {
			continue
		}
		var names, wrong []string
		for _, h := range a.Others {
			name := h.MAC.String()
			if h.Addr.IsValid() {
				name = h.Addr.String()
			}
			names = append(names, name)
			if !directors[name] {
				wrong = append(wrong, name)
			}
		}
		who := strings.Join(names, ", ")
		if a.Self {
			who = "this host and " + who
		}
		x := Finding{What: fmt.Sprintf("several hosts answer for %s: %s", a.VIP, who), Breaks: "clients reach any of them, and connections that bypass the active director break or are not balanced"}
		if len(wrong) > 0 {
			x.Host, x.Command = wrong[0], "sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2"
			remove := fmt.Sprintf("ip address del %s dev INTERFACE", a.VIP)
			x.Command += "  # if the address is on lo; on any other interface: " + remove
		} else {
			x.Command = "drover status  # shows which director is active"
		}
		out = append(out, x)
	}
	return out
}
