package clientwatch

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

var (
	gateway = netip.MustParseAddr("10.0.0.1")
	targets = map[string]echo.Target{
		"gateway": echo.GatewayOf(vip),
		"hop":     echo.FirstHopOf(vip),
		"to":      {Kind: echo.ToVIP, VIP: web},
		"discard": {Kind: echo.ToVIP, VIP: netip.AddrPortFrom(vip, discardPort)},
		"from":    fromVIP(vip),
		"tunnel":  {Kind: echo.ToServer, VIP: web, Server: netip.MustParseAddr("10.0.0.11")},
	}
)

// report parses results such as "gateway=ok to=lost". In addition to the states, there are rerouted, unrouted, filters, and the
// address of another host that answers.
func report(text string, mirrored bool) (out echo.Report) {
	for word := range strings.FieldsSeq(text) {
		name, state, _ := strings.Cut(word, "=")
		r := echo.Result{Target: targets[name], State: echo.State(state), Gateway: gateway, Before: gateway,
			Mirrored: mirrored && name != "gateway"}
		switch {
		case name == "filters":
			out.Filters = true
			continue
		case state == "rerouted":
			r.State, r.Gateway = echo.Lost, netip.MustParseAddr("10.0.0.253")
		case strings.HasPrefix(state, "10."):
			r.State, r.AnsweredBy = echo.Lost, []netip.Addr{netip.MustParseAddr(state)}
		case state == "unrouted":
			r.State, r.Gateway = echo.Lost, netip.Addr{}
		}
		out.Results = append(out.Results, r)
	}
	return out
}

func (m *simulation) setEchoes(own, standby string, agents ...string) {
	m.Report, m.directors = report(own, false), nil
	if standby != "" {
		m.directors = []peer{{name: "d2", Report: report(standby, true)}}
	}
	clear(m.agents)
	for i, text := range agents {
		m.agents[netip.AddrFrom4([4]byte{10, 0, 0, byte(11 + i)})] = &peer{Report: report(text, false)}
	}
}

func TestEchoes(t *testing.T) {
	const (
		fine        = "gateway=ok to=ok"
		unreachable = "critical vip_unreachable"
		standby     = "degraded standby_path"
	)
	masquerading := strings.Replace(threeServers, "checks", "forwarding: masquerade, checks", 1)
	lost := []string{"from=lost", "from=lost", "from=lost"}
	for _, tt := range []struct {
		name         string
		services     string
		own, standby string
		agents       []string
		night, day   string // the states without clients, and while they are served
		cause        string
	}{
		{"all return", threeServers, fine, fine, nil, "", "", ""},
		{"none has ever returned", threeServers, "gateway=unverified to=unverified", "gateway=unverified to=unverified",
			[]string{"from=unverified"}, "", "", ""},
		{"a wrong ARP entry", threeServers, "gateway=ok to=lost", "gateway=ok to=lost", nil, unreachable, "", "no longer arrive"},
		{"another host answers for the VIP", threeServers, "gateway=ok to=lost", fine, nil, unreachable, "", "no longer arrive"},
		{"the gateway rejects it", threeServers, "gateway=ok to=10.0.0.1", fine, nil, unreachable, "", "reset by 10.0.0.1"},
		{"a real server answers for it", threeServers, "gateway=ok to=10.0.0.12", fine, nil, "degraded vip_claimed 10.0.0.12", "", "answers"},
		{"the active director drops the VIP", threeServers, fine, "gateway=ok to=lost", nil, unreachable, "", "d2 no longer receives"},
		{"a firewall admits only the program's ports", floating, "gateway=ok discard=ok", "gateway=ok discard=lost", nil, "", "", ""},
		{"the gateway returns nothing", threeServers, "gateway=lost to=lost", "gateway=lost to=lost", lost,
			"critical return_path; " + unreachable, "", "no longer returns any echo"},
		{"nor does it route", threeServers, "gateway=lost to=lost hop=lost", "gateway=lost to=lost", lost,
			"critical return_path; " + unreachable, "", "no longer returns any echo"},
		{"the gateway drops datagrams only", threeServers, "gateway=lost to=ok", "gateway=lost to=ok", lost, "", "", ""},
		{"it stopped before this director started", threeServers, "gateway=unverified to=unverified", "", lost, "", "", ""},
		{"standalone, and the gateway is down", threeServers, "gateway=lost to=lost", "", nil, unreachable, "", "10.0.0.1"},
		{"direct routing needs no route", threeServers, "gateway=unrouted to=unrouted", fine, nil, "", "", ""},
		{"nor does a standalone director", threeServers, "gateway=rerouted to=rerouted", "", nil, "", "", ""},
		{"unless it has rp_filter", threeServers, "gateway=unrouted to=unrouted filters", fine, nil, unreachable, "", "rp_filter"},
		{"a floating address needs one", floating, "gateway=rerouted to=rerouted from=rerouted", fine, nil,
			"critical return_path", "", "10.0.0.253"},
		{"one agent", threeServers, fine, fine, []string{"from=rerouted"}, "degraded return_path 10.0.0.11", "", "from 10.0.0.1 to 10.0.0.253"},
		{"all agents", threeServers, fine, fine, lost, "critical return_path", "", "sends from 10.0.0.100"},
		{"the gateway cannot reach the standby", threeServers, fine, "gateway=lost to=lost", nil, standby, standby, "echoes of d2"},
		{"a standby that would only forward", threeServers, fine, "gateway=unrouted to=unrouted", nil, "", "", ""},
		{"a standby with rp_filter", threeServers, fine, "gateway=unrouted filters", nil, standby, standby, "d2 has no default route"},
		{"a standby for a floating address", floating, fine, "gateway=rerouted", nil, standby, standby, "10.0.0.253"},
		{"a refused tunnel", threeServers, "tunnel=ok", "tunnel=unverified", nil, standby, standby, "not if d2 does"},
		{"a standby loses a server with masquerading", masquerading, "tunnel=ok", "tunnel=lost", nil, standby, standby, "not if d2 does"},
		{"it has never reached it", masquerading, "tunnel=ok", "tunnel=unverified", nil, "", "", ""},
		{"a tunnel that answers no director", threeServers, "tunnel=unverified", "tunnel=unverified", nil, "", "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newSimulation(t, tt.services)
			m.expect("", 0, visits(0, 59, 8, all(served)))
			m.run(5)
			m.setEchoes(tt.own, tt.standby, tt.agents...)
			m.expect(tt.night, 8)
			if tt.night != "" && !strings.Contains(m.cause(), tt.cause) {
				t.Errorf("got the cause %q, want %q in it", m.cause(), tt.cause)
			}
			m.expect(tt.day, 0, visits(0, 59, 8, all(served)))
			m.expect(tt.day, 0) // an overruled echo raises no alarm in the next night
			m.setEchoes(fine, fine)
			m.expect("", 0)
		})
	}
}

func TestGatewayThatStillRoutes(t *testing.T) {
	const nothing, agent, critical = "gateway=lost to=lost hop=ok", "from=lost", "critical return_path; critical vip_unreachable"
	const dns = "{name: dns, address: 10.0.0.100, port: 53, protocol: udp, real_servers: [10.0.0.11, 10.0.0.12, 10.0.0.13]}"
	datagrams := func(m *simulation) { m.ledger.datagrams[vip] = m.now }
	for _, tt := range []struct {
		name     string
		services string
		before   traffic
		silence  int // seconds before the loss is noticed
		want     string
	}{
		{"at night", threeServers, visits(0, 59, 8, all(served)), 15, ""},
		{"between rare clients", threeServers, visits(0, 59, 0.1, all(served)), 5, ""},
		{"traffic ends with the echoes", threeServers, visits(0, 59, 8, all(served)), 7, critical},
		{"UDP at night", dns, datagrams, 15, ""},
		{"UDP by day", dns, datagrams, 0, ""},
		{"UDP ends with the echoes", dns, datagrams, 7, critical},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newSimulation(t, tt.services)
			m.run(60, tt.before)
			m.run(tt.silence)
			m.setEchoes(nothing, nothing, agent, agent, agent)
			m.expect(tt.want, 3)
			m.expect(tt.want, 0) // also once the history has expired
			if last := m.problems[len(m.problems)-1]; (last.Code == problem.NotWatched.Code) != (tt.want == "") {
				t.Errorf("got %+v", m.problems)
			}

			successor := newSimulation(t, tt.services)
			successor.name = "d2"
			successor.setEchoes(nothing, "", agent, agent, agent)
			m.paths.markConclusions(&m.peer)
			successor.directors = []peer{m.peer}
			if tt.services == threeServers {
				successor.expect(tt.want, 3)
			}
		})
	}
}

func TestLossesAtARoutingGateway(t *testing.T) {
	const nothing = "gateway=lost to=lost hop=ok"
	m := newSimulation(t, threeServers)
	m.setEchoes(nothing, nothing, "from=lost")
	m.expect("", 0)
	m.setEchoes("gateway=ok to=ok hop=ok", nothing, "from=lost") // the reports of others lag behind a repair
	if got := m.run(3); !slices.Equal(got, []string{"", "", ""}) {
		t.Errorf("after the repair: %q", got)
	}
	m.setEchoes(nothing, nothing, "from=rerouted")
	m.expect("degraded return_path 10.0.0.11", 3)
	m.setEchoes("gateway=lost to=lost hop=lost", nothing)
	m.expect("critical vip_unreachable", 3)
}

func TestAnycastIsUnreachableIfNoEchoReturns(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.index.anycast[vip] = true
	m.setEchoes("gateway=ok to=lost", "gateway=ok to=ok")
	m.expect("", 0)
	m.setEchoes("gateway=ok to=lost", "gateway=ok to=lost")
	m.expect("critical vip_unreachable", 3)
	m.routing = map[string]*gossip.Routing{"d1": {Demoted: []gossip.Demotion{{RouteChoice: gossip.RouteChoice{State: gossip.RouteWithdrawn}}}}}
	m.expect("", 0) // the gateway is not at fault
}

// The router sends the echo of a director in maintenance to another one, and may do the same with the echoes of all others.
func TestEchoOfADirectorThatHasSteppedBackProvesNothing(t *testing.T) {
	const unreachable = "critical vip_unreachable"
	router, vips := netip.MustParseAddr("10.0.0.1"), []netip.Addr{vip}
	up, down := []gossip.Router{{Address: router, State: admin.Established}}, []gossip.Router{{Address: router, State: "active"}}
	leaving := []gossip.Demotion{{RouteChoice: gossip.RouteChoice{State: gossip.RouteLeaving}}}
	for name, c := range map[string]struct {
		other gossip.Routing
		byBGP bool
		want  string
	}{
		"another director advertises the VIP": {gossip.Routing{VIPs: vips, Routers: up}, true, ""},
		"its own routing daemon does":         {gossip.Routing{VIPs: vips}, false, ""},
		"it has stepped back, too":            {gossip.Routing{VIPs: vips, Routers: up, Demoted: leaving}, true, unreachable},
		"its session is down":                 {gossip.Routing{VIPs: vips, Routers: down}, true, unreachable},
		"it only advertises other VIPs":       {gossip.Routing{Routers: up}, true, unreachable},
		"it does not serve the VIP":           {gossip.Routing{}, false, unreachable},
	} {
		t.Run(name, func(t *testing.T) {
			m := newSimulation(t, threeServers)
			m.index.anycast[vip], m.index.byBGP[vip] = true, c.byBGP
			m.routing = map[string]*gossip.Routing{"d1": {VIPs: vips, Routers: up, Demoted: leaving}, "d2": &c.other}
			m.setEchoes("gateway=ok to=lost", "gateway=ok to=unverified")
			if got := m.run(10); got[len(got)-1] != c.want {
				t.Errorf("got %q, want %q at the end", got, c.want)
			}
		})
	}
}

func TestSuccessorKnowsThatTheGatewayReturnsNothing(t *testing.T) {
	const nothing, agent = "gateway=lost to=lost", "from=lost"
	old, m := newSimulation(t, threeServers), newSimulation(t, threeServers)
	old.setEchoes(nothing, nothing, agent, agent, agent)
	old.expect("", 0, visits(0, 59, 8, all(served)))
	old.paths.markConclusions(&old.peer)

	clear(m.held)
	m.name = "d2"
	m.setEchoes(nothing, "", agent, agent, agent)
	m.directors = []peer{old.peer}
	m.run(1)
	m.held[vip], m.directors = true, nil
	m.expect("", 0)
}

func TestLocalClientsNeedNoGateway(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.expect("", 0, monitoring)
	m.setEchoes("gateway=lost to=lost", "")
	m.expect("", 0, monitoring)
	m.ledger.forget(m.now.Add(2 * knownAge))
	m.expect("", 0) // also if they have opened no connection for hours
	if m.ledger.hasRoutedClients() {
		t.Error("local clients count as routed")
	}

	m.run(1, visits(0, 0, 1, all(served)))
	m.setEchoes("gateway=ok to=ok", "")
	m.run(5)
	m.setEchoes("gateway=ok to=lost", "")
	m.expect("critical vip_unreachable", 3, monitoring) // nor do they prove that it works
}

func TestDatagramsOverruleEchoes(t *testing.T) {
	const timeout = 5 * time.Minute
	m := newSimulation(t, "{name: dns, address: 10.0.0.100, port: 53, protocol: udp, real_servers: [10.0.0.11]}")
	datagram := func(local bool, age time.Duration) traffic {
		return func(m *simulation) {
			m.ledger.addDatagram(&ipvs.Connection{Virtual: netip.AddrPortFrom(vip, 53), Expires: timeout - age}, local, timeout, m.now)
		}
	}
	m.setEchoes("gateway=ok discard=lost", "")
	m.expect("", 0, datagram(true, 0)) // all clients are local
	m.expect("critical vip_unreachable", 0, datagram(true, 0), datagram(false, 4*time.Minute))
	if !m.paths.needsDatagrams {
		t.Error("the entries of UDP clients are not read")
	}
	m.expect("", 0, datagram(false, 0))
	m.setEchoes("gateway=ok from=lost", "")
	m.expect("critical return_path", 3, datagram(false, 0)) // they prove nothing about replies
}

func TestProbes(t *testing.T) {
	service := func(keys string) string {
		return "{name: web, address: 10.0.0.100, real_servers: [10.0.0.11], " + keys + "}"
	}
	for _, tt := range []struct {
		name     string
		services string
		sloppy   bool
		want     string
	}{
		{"direct routing", service("port: 80"), false, "to_vip:80 to_server:80"},
		{"a port list", service("port: [80, 443, 5000-5100]"), false, "to_vip:80 to_vip:443 to_server:80"},
		{"masquerading", service("port: 80, forwarding: masquerade"), false, "to_vip:80 from_vip:0 to_server:80"},
		{"a tunnel", service("port: 80, forwarding: tunnel"), false, "to_vip:80 to_server:80"},
		{"UDP", service("port: 53, protocol: udp"), false, "to_vip:9 to_server:9"},
		{"a floating address", floating, false, "to_vip:9 from_vip:0"},
		{"IPVS would schedule an ACK", service("port: 80"), true, "to_vip:80/reset to_vip:9 to_server:80"},
		{"also at the discard port", service("port: 1-1000"), true, "to_server:9"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newSimulation(t, tt.services)
			m.sloppy, m.directors = tt.sloppy, []peer{{name: "d2"}}
			var got []string
			holder := peer{name: "d1"}
			answered := 0
			for _, p := range m.ownProbes(m.ledger)[2:] { // the first two are for the gateway
				text := fmt.Sprint(p.Kind, ":", p.VIP.Port())
				if p.Reset {
					text += "/reset"
				} else if p.Kind != echo.FromVIP {
					answered++
				}
				got, holder.Results = append(got, text), append(holder.Results, echo.Result{Target: p.Target})
			}
			if !slices.Equal(got, strings.Fields(tt.want)) {
				t.Errorf("got %q, want %q", got, tt.want)
			}
			m.held, m.directors = nil, []peer{holder}
			if mirrored := m.mirroredProbes(); len(mirrored) != answered {
				t.Errorf("a standby sends %+v, want %d echoes", mirrored, answered)
			}
		})
	}
}
