package clientwatch

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// discardPort is the port for echoes to a VIP that has no suitable one.
	discardPort = 9
	// maxEchoPorts limits the ports of a VIP that get echoes.
	maxEchoPorts = 4
	// maxServerEchoes limits the real servers of all VIPs that get echoes.
	maxServerEchoes = 64
)

// peer is another live node with its echo report.
type peer struct {
	name  string
	start uint64 // identifies its process
	echo.Report
}

// result returns the result for a target; nil if there is none.
func (p *peer) result(t echo.Target) *echo.Result {
	if i := slices.IndexFunc(p.Results, func(r echo.Result) bool { return r.Target == t }); i >= 0 {
		return &p.Results[i]
	}
	return nil
}

// lost returns the result for a target if that echo is lost, otherwise nil.
func (p *peer) lost(t echo.Target) *echo.Result {
	if r := p.result(t); r != nil && r.State == echo.Lost {
		return r
	}
	return nil
}

// site is what a director knows in one round, apart from handshakes.
type site struct {
	peer      // this director
	index     *index
	view      health.View
	held      map[netip.Addr]bool // the VIPs that it serves
	directors []peer              // the others, by name
	agents    map[netip.Addr]*peer
	hosts     map[netip.Addr]bool // addresses of all directors, including those that agents on their hosts announce
	own       map[netip.Addr]bool // addresses of this host; only read if there are sorry servers
	// watchesPorts has the addresses of the agents that report the closed ports of their pools' lists.
	watchesPorts map[netip.Addr]bool
	// sloppy is set if IPVS schedules TCP segments without SYN, or is about to.
	sloppy bool
	// routing is how the live directors advertise anycast VIPs, by name.
	routing map[string]*gossip.Routing
}

// route returns the state of this director's route to a VIP; the first choice unless it is an anycast VIP.
func (s *site) route(vip netip.Addr) gossip.RouteState {
	if own := s.routing[s.name]; own != nil && s.index.anycast[vip] {
		return own.ChoiceOf(vip).State
	}
	return gossip.RouteFirstChoice
}

// steppedBack reports whether routers should prefer another director of this site for a VIP.
func (s *site) steppedBack(vip netip.Addr) bool {
	for _, other := range s.routing {
		if other.ChoiceOf(vip).State.Better(s.route(vip)) && s.offers(other, vip) {
			return true
		}
	}
	return false
}

// offers reports whether routers can have a director's route to a VIP.
func (s *site) offers(r *gossip.Routing, vip netip.Addr) bool {
	if s.index.byBGP[vip] {
		return slices.Contains(r.SentToRouters(), vip)
	}
	return slices.Contains(r.VIPs, vip)
}

func (s *site) heldVIPs() []netip.Addr {
	return slices.SortedFunc(maps.Keys(s.held), netip.Addr.Compare)
}

func fromVIP(vip netip.Addr) echo.Target {
	return echo.Target{Kind: echo.FromVIP, VIP: netip.AddrPortFrom(vip, 0)}
}

// agentResult returns what the agent of a real server reports about a VIP; nil if its echo returns, or it sends none.
func (s *site) agentResult(server, vip netip.Addr) *echo.Result {
	if a := s.agents[server]; a != nil {
		return a.result(fromVIP(vip))
	}
	return nil
}

// scheduled reports whether IPVS might create a connection for an echo. On the sending host, it only sees those with IPv6.
func (s *site) scheduled(t *echo.Target) bool {
	seen := t.Kind == echo.ToVIP && !t.Reset || t.Kind == echo.ToServer && t.VIP.Addr().Is6()
	return seen && s.sloppy && (s.index.marked || s.index.service(t.VIP) != nil)
}

// repliesHere reports whether replies from a VIP leave through the routes of its director.
func (s *site) repliesHere(vip netip.Addr) bool {
	services := s.index.byVIP[vip]
	return len(services) == 0 && !s.index.marked || s.index.masquerades && slices.ContainsFunc(services, masquerades)
}

// ownProbes returns the echoes for the gateways, and for the VIPs that this director serves. The most important ones are first.
func (s *site) ownProbes(l *ledger) []echo.Probe {
	var gateways, vips, servers []echo.Probe
	for i := range s.index.spec.VIPs {
		if p := (echo.Probe{Target: echo.GatewayOf(s.index.spec.VIPs[i].Prefix.Addr())}); !slices.Contains(gateways, p) {
			// Linux limits its ICMP errors and redirects together, so the echo that causes an error is sent first.
			gateways = append(gateways, echo.Probe{Target: echo.FirstHopOf(p.VIP.Addr())}, p)
		}
	}
	for _, vip := range s.heldVIPs() {
		ports := s.echoPorts(vip, l)
		if len(ports) == 0 && len(s.index.byVIP[vip]) == 0 && s.index.masquerades {
			continue // it is the gateway of the real servers, not an address for clients
		}
		vips = append(vips, s.vipProbes(vip, ports)...)
		if len(s.directors) > 0 && len(servers) < maxServerEchoes {
			servers = append(servers, s.serverProbes(vip)...)
		}
		if len(vips) >= echo.MaxProbes {
			break
		}
	}
	return slices.Concat(gateways, vips, servers[:min(len(servers), maxServerEchoes)])
}

// echoPorts returns the TCP ports that clients use at a VIP: the ports of its services, or otherwise the busiest.
func (s *site) echoPorts(vip netip.Addr, l *ledger) (ports []uint16) {
	for _, svc := range s.index.byVIP[vip] {
		if svc.Transport() == ipvs.TCP {
			ports = append(ports, listedPorts(svc)...)
		}
	}
	if len(ports) == 0 {
		var used []*endpoint
		for a, e := range l.endpoints {
			if a.Addr() == vip && e.total >= minConnections && len(e.known) > 0 {
				used = append(used, e)
			}
		}
		slices.SortFunc(used, func(a, b *endpoint) int { return cmp.Or(cmp.Compare(b.total, a.total), a.addr.Compare(b.addr)) })
		for _, e := range used {
			ports = append(ports, e.addr.Port())
		}
	}
	ports = ports[:min(len(ports), maxEchoPorts)]
	slices.Sort(ports)
	return ports
}

func (s *site) vipProbes(vip netip.Addr, ports []uint16) (out []echo.Probe) {
	anycast, answered := s.index.anycast[vip], false
	for _, port := range ports {
		t := echo.Target{Kind: echo.ToVIP, VIP: netip.AddrPortFrom(vip, port)}
		t.Reset = s.scheduled(&t)
		answered = answered || !t.Reset
		if !t.Reset || !anycast { // a router may send it to another director
			out = append(out, echo.Probe{Target: t})
		}
	}
	if t := (echo.Target{Kind: echo.ToVIP, VIP: netip.AddrPortFrom(vip, discardPort)}); !answered && !s.scheduled(&t) {
		out = append(out, echo.Probe{Target: t})
	}
	for i := range out {
		out[i].Exclusive = !anycast
		for j := 0; anycast && j < len(s.directors); j++ {
			out[i].Sharers += s.directors[j].process() + " "
		}
	}
	if s.repliesHere(vip) {
		out = append(out, echo.Probe{Target: fromVIP(vip)})
	}
	return out
}

// serverProbes returns an echo for each real server that accepts packets for a VIP. They show that the standbys' echoes could return.
func (s *site) serverProbes(vip netip.Addr) (out []echo.Probe) {
	seen := make(map[netip.Addr]bool)
	for _, svc := range s.index.byVIP[vip] {
		t := echo.Target{Kind: echo.ToServer, VIP: netip.AddrPortFrom(vip, discardPort)}
		if ports := listedPorts(svc); len(ports) > 0 && svc.Transport() == ipvs.TCP && (vip.Is4() || !s.sloppy) {
			t.VIP = netip.AddrPortFrom(vip, ports[0])
		}
		for i := range svc.RealServers {
			if len(out) == maxServerEchoes {
				return out
			}
			d := &svc.RealServers[i]
			if !seen[d.Addr] && !s.hosts[d.Addr] && !s.scheduled(&t) {
				seen[d.Addr], t.Server = true, d.Addr
				out = append(out, echo.Probe{Target: t, Via: d.Destination, InService: isServing(svc, d, s.view[svc.Key])})
			}
		}
	}
	return out
}

// mirroredProbes returns the echoes that other directors send for their VIPs, as far as they get a reply. Only the director that serves a
// VIP knows which echoes its kernel does not schedule.
func (s *site) mirroredProbes() (out []echo.Probe) {
	servers := make(map[echo.Target]ipvs.Destination)
	listed := make(map[netip.Addr]bool)
	for i := range s.directors {
		d := &s.directors[i]
		for _, r := range d.Results {
			vip := r.VIP.Addr()
			if r.Mirrored || r.Reset || s.held[vip] || r.Kind != echo.ToVIP && r.Kind != echo.ToServer {
				continue
			}
			if r.Kind == echo.ToServer && !listed[vip] {
				listed[vip] = true
				for _, p := range s.serverProbes(vip) {
					servers[p.Target] = p.Via
				}
			}
			if via, ok := servers[r.Target]; ok || r.Kind == echo.ToVIP {
				works := r.State == echo.OK
				out = append(out, echo.Probe{Target: r.Target, Via: via, Responder: d.process(), InService: works,
					Required: ok && works && via.Forward != ipvs.Masq})
			}
		}
	}
	return out
}
