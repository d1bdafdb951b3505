//test:pure

package clientwatch

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	clientsFail = "critical clients_failing"
	secondFails = "critical server_unreachable 10.0.0.12"
)

func second(_, server int) bool { return server == 2 }

func monitoring(m *simulation) {
	m.connect(netip.MustParseAddr("10.0.0.50"), func(int) fate { return served })
}

func TestFaults(t *testing.T) {
	for _, tt := range []struct {
		name     string
		services string
		clients  int
		rate     float64
		fault    rule
		also     traffic
		want     string
		within   int
		cause    string
	}{
		{"all replies are lost", threeServers, 60, 8, all(noHandshake), nil, clientsFail, 6, "no replies of 10.0.0.11, 10.0.0.12, 10.0.0.13"},
		{"the director drops them", threeServers, 60, 8, all(notForwarded), nil, clientsFail, 6, "IPVS has not forwarded"},
		{"all programs hang", threeServers, 60, 8, all(noReply), nil, clientsFail, 8, "closed without receiving a reply"},
		{"one server loses replies", threeServers, 60, 8, when(noHandshake, second), nil, secondFails, 8, "no replies of 10.0.0.12 return"},
		{"one server loses large replies", threeServers, 60, 8, when(noReply, second), nil, secondFails, 10, "forwarded them to 10.0.0.12"},
		{"one server at a high rate", threeServers, 200, 50, when(noHandshake, second), nil, secondFails, 8, "other servers served"},
		{"one server still serves its subnet", threeServers, 60, 7, when(noHandshake, second), monitoring, secondFails, 10, "10.0.0.12"},
		{"two servers", threeServers, 60, 8, when(noHandshake, func(_, s int) bool { return s > 1 }), nil,
			secondFails + "; critical server_unreachable 10.0.0.13", 8, "10.0.0.12"},
		{"a third of the clients", threeServers, 60, 16, when(noHandshake, func(c, _ int) bool { return c < 20 }), nil,
			clientsFail, 8, "recent clients"},
		{"during a flood", threeServers, 60, 8, all(noHandshake), visits(1000, 60000, 100, all(noHandshake)), clientsFail, 6, "recent clients"},
		{"only the subnet is served", threeServers, 60, 8, all(noHandshake), monitoring, clientsFail, 6, "recent clients"},
		{"a slow site", threeServers, 60, 0.34, all(noHandshake), nil, clientsFail, 35, "recent clients"},
		{"three clients", threeServers, 3, 2, all(noHandshake), nil, clientsFail, 8, "3 of 3"},
		{"three clients and one server", threeServers, 3, 3, when(noHandshake, second), nil, secondFails, 12, "10.0.0.12"},
		{"a single client", threeServers, 1, 1, all(noHandshake), nil, clientsFail, 6, "1 of 1 recent client "},
		{"a floating address", floating, 60, 8, all(noHandshake), nil, clientsFail, 6, "SYNs arrive at d1"},
		{"one server rejects them", threeServers, 60, 8, when(rejected, second), nil, secondFails, 8, "10.0.0.12; they did not repeat"},
		{"a floating address rejects them", floating, 60, 8, all(rejected), nil, clientsFail, 6, "probably rejected"},
		{"one port of a list is closed", strings.Replace(threeServers, "80", "[80, 443]", 1), 60, 8, when(rejected, second), nil,
			"degraded port_closed 10.0.0.12", 8, "probably rejected"},
		{"a range loses replies", strings.Replace(threeServers, "80", "70-90", 1), 60, 8, all(noHandshake), nil, clientsFail, 6, "no replies"},
		{"a port list", strings.Replace(threeServers, "80", "[80, 443]", 1), 60, 8, when(noHandshake, second), nil, secondFails, 8, "10.0.0.12"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newSimulation(t, tt.services)
			if tt.also == nil {
				tt.also = func(*simulation) {}
			}
			m.expect("", 0, visits(0, tt.clients-1, max(tt.rate, 4), all(served)), tt.also)
			m.expect(tt.want, tt.within, visits(0, tt.clients-1, tt.rate, tt.fault), tt.also)
			if !strings.Contains(m.cause(), tt.cause) {
				t.Errorf("got the cause %q, want %q in it", m.cause(), tt.cause)
			}
			m.expect("", 15, visits(0, tt.clients-1, tt.rate, all(served)), tt.also)
		})
	}
}

func TestHarmlessEvents(t *testing.T) {
	day := func() traffic { return visits(0, 59, 8, all(served)) }
	lossy := func(m *simulation, _, _ int) fate {
		if m.random.IntN(100) < 3 {
			return noHandshake
		}
		return served
	}
	for _, tt := range []struct {
		name    string
		clients int
		traffic []traffic
	}{
		{"the traffic ends", 60, nil},
		{"a flood by day", 60, []traffic{day(), visits(1000, 60000, 50, all(noHandshake))}},
		{"a flood at night", 60, []traffic{visits(1000, 60000, 50, all(noHandshake))}},
		{"thirty unreachable new clients at night", 60, []traffic{visits(100, 129, 10, all(noHandshake))}},
		{"seven banned clients at night", 60, []traffic{visits(0, 6, 14, all(noHandshake))}},
		{"six banned clients by day", 60, []traffic{visits(6, 59, 8, all(served)), visits(0, 5, 12, all(noHandshake))}},
		{"five banned clients on a slow site", 60, []traffic{visits(6, 59, 0.34, all(served)), visits(0, 4, 10, all(noHandshake))}},
		{"one of two clients is banned", 2, []traffic{visits(0, 0, 2, all(noHandshake))}},
		{"one of three clients is banned", 3, []traffic{visits(1, 2, 1, all(served)), visits(0, 0, 5, all(noHandshake))}},
		{"new clients expect no reply", 60, []traffic{visits(100, 150, 8, all(oneWay))}},
		{"a few connections fail anywhere", 60, []traffic{visits(0, 59, 8, lossy)}},
	} {
		for _, services := range []string{threeServers, floating} {
			t.Run(tt.name, func(t *testing.T) {
				m := newSimulation(t, services)
				m.expect("", 0, visits(0, tt.clients-1, 8, all(served)))
				for range 2 {
					m.expect("", 0, tt.traffic...)
				}
			})
		}
	}
}

func TestClosedPortOfARange(t *testing.T) {
	m := newSimulation(t, strings.Replace(threeServers, "80", "70-90", 1))
	m.expect("", 0, visits(0, 59, 8, all(served)))
	m.expect("", 0, visits(0, 59, 8, when(rejected, second)))
}

func TestOutageOfOnePortIsNotTotal(t *testing.T) {
	otherPort := func(m *simulation) {
		m.ledger.add(&handshake.Outcome{Client: netip.AddrPortFrom(clientAddr(0), 1), VIP: netip.AddrPortFrom(vip, 443), Start: m.now, OK: true},
			false, m.now)
	}
	m := newSimulation(t, floating)
	m.expect("", 0, visits(0, 59, 8, all(served)), otherPort)
	m.expect(clientsFail, 6, visits(0, 59, 8, all(rejected)), otherPort)
	if m.problems[0].Total {
		t.Errorf("while another port serves: %+v", m.problems)
	}
	m.expect(clientsFail, 30, visits(0, 59, 8, all(rejected)))
	if !m.problems[0].Total {
		t.Errorf("while no port serves: %+v", m.problems)
	}
}

func TestChecksExplainFailures(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.expect("", 0, visits(0, 59, 30, all(served)))
	states := m.run(3, visits(0, 59, 30, when(noHandshake, second)))
	m.down[2] = true
	if slices.Max(states) != "" {
		t.Fatalf("an alarm before any failure was certain: %q", states)
	}
	m.expect("", 0, visits(0, 59, 30, all(served)))

	m.down[1], m.down[3] = true, true
	m.expect("", 0, visits(0, 59, 30, all(notForwarded)))
	clear(m.down)
	m.expect("", 0, visits(0, 59, 30, all(served)))
}

func TestAlarmEndsWithoutClients(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.expect("", 0, visits(0, 59, 8, all(served)))
	m.run(30, visits(0, 59, 1, all(noHandshake)))
	m.ledger.forget(m.now.Add(2 * knownAge))
	m.expect(clientsFail, 0, visits(0, 59, 1, all(noHandshake))) // although no client was served for longer than clients are remembered
	m.expect("", 65)
}

func TestAvoidedServerIsDegraded(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.expect("", 0, visits(0, 59, 8, all(served)))
	m.run(10, visits(0, 59, 8, when(noHandshake, second)))
	avoid := func(m *simulation) { // like wlc
		for i := range 8 {
			m.next = i % 2 * 2
			m.connect(clientAddr(m.random.IntN(60)), func(int) fate { return served })
		}
	}
	if got := m.run(10, avoid)[9]; got != "degraded server_unreachable 10.0.0.12" {
		t.Errorf("got %q", got)
	}
	m.expect("", 25, avoid)
}

func TestUnknownClientsOfANewService(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.expect("", 0, visits(0, 9, 4, all(noHandshake)))
	if len(m.problems) != 1 || m.problems[0].Code != problem.NeverServed.Code || m.problems[0].Severity != problem.Notice {
		t.Errorf("got %+v, want a notice", m.problems)
	}
	for _, d := range m.index.spec.Services[0].RealServers {
		m.agents[d.Addr] = &peer{Report: echo.Report{Results: []echo.Result{{Target: fromVIP(vip), State: echo.Unverified}}}}
	}
	m.expect("critical never_served", 0, visits(0, 9, 4, all(noHandshake)))
	if !strings.Contains(m.problems[0].Cause, "10.0.0.11 has no default route") {
		t.Errorf("got the cause %q", m.problems[0].Cause)
	}
}

func TestUnknownClientsOfAFloatingAddressWithoutClients(t *testing.T) {
	m := newSimulation(t, floating)
	m.expect("", 0, visits(0, 59, 8, all(served)))
	m.ledger.forget(m.now.Add(2 * knownAge))
	m.expect("", 0, visits(100, 109, 4, all(noHandshake)))
}

func TestEndOfTrafficIsANotice(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.expect("", 0, visits(0, 59, 8, all(served)))
	m.expect("", 0)
	if len(m.problems) != 1 || m.problems[0].Code != problem.TrafficEnded.Code || !strings.Contains(m.problems[0].Cause, "8 a second") {
		t.Errorf("got %+v", m.problems)
	}
	m.run(1, visits(0, 0, 1, all(served)))
	if len(m.problems) != 0 {
		t.Errorf("with a new connection: %+v", m.problems)
	}
}

func TestRemovedServiceRaisesNoAlarm(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.expect("", 0, visits(0, 59, 8, all(served)))
	m.setServices(floating)
	m.expect("", 0, visits(0, 59, 8, all(noHandshake)))
}

func TestSuccessorKnowsTheClients(t *testing.T) {
	for _, services := range []string{threeServers, floating} {
		old, m := newSimulation(t, services), newSimulation(t, services)
		old.expect("", 0, visits(0, 59, 8, all(served)))
		list, _ := old.ledger.export(old.held)
		m.ledger.adopt(list, m.now)
		if back, _ := m.ledger.export(m.held); len(back) > 0 {
			t.Errorf("adopted clients are shared again: %v", back)
		}
		m.expect(clientsFail, 10, visits(0, 59, 8, all(noHandshake)))
		clear(m.held)
		m.expect("", 0)
	}
}

func TestEjection(t *testing.T) {
	with := func(keys string) string { return strings.Replace(threeServers, "checks: tcp", "checks: tcp, "+keys, 1) }
	for _, tt := range []struct {
		name     string
		services string
		fault    rule
		want     int
	}{
		{"not by default", threeServers, when(noHandshake, second), 0},
		{"with the key", with("health: {eject: true}"), when(noHandshake, second), 1},
		{"at most a third", with("health: {eject: true}"), when(noHandshake, func(_, s int) bool { return s > 1 }), 1},
		{"none if all fail", with("health: {eject: true}"), all(noHandshake), 0},
		{"not below min_servers", with("health: {eject: true}, min_servers: 3"), when(noHandshake, second), 0},
		{"not below the quorum", with("health: {eject: true, quorum: 3}"), when(noHandshake, second), 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newSimulation(t, tt.services)
			m.expect("", 0, visits(0, 59, 8, all(served)))
			m.run(20, visits(0, 59, 8, tt.fault))
			key := m.index.spec.Services[0].Key
			if got := len(m.ejections[key]); got != tt.want {
				t.Fatalf("%d servers are ejected, want %d", got, tt.want)
			}
			m.expect("", 30, visits(0, 59, 8, all(served)))
			if len(m.ejections) > 0 {
				t.Errorf("still ejected after the repair: %v", m.ejections)
			}
		})
	}
}

func TestEjectionEndsWhenOthersFail(t *testing.T) {
	m := newSimulation(t, strings.Replace(threeServers, "checks: tcp", "checks: tcp, health: {eject: true}", 1))
	m.expect("", 0, visits(0, 59, 8, all(served)))
	m.run(15, visits(0, 59, 8, when(noHandshake, second)))
	before := len(m.ejections)
	m.down[1], m.down[3] = true, true
	m.run(1)
	if before != 1 || len(m.ejections) != 0 {
		t.Errorf("%d ejections before the others failed, then %v", before, m.ejections)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	m := newSimulation(t, floating)
	n := 0
	for range 70 {
		for range 512 { // the limit of a Watcher
			n++
			client := netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 0, byte(n >> 16), byte(n >> 8), byte(n), 15: 1})
			m.ledger.add(&handshake.Outcome{Client: netip.AddrPortFrom(client, 1), VIP: netip.AddrPortFrom(vip, uint16(n%7*(n%500)+1)),
				Start: m.now, OK: true}, false, m.now)
		}
		m.round()
	}
	known, history := 0, 0
	for _, e := range m.ledger.endpoints {
		known, history = known+len(e.known), history+len(e.history)
	}
	if len(m.ledger.endpoints) > maxUnlisted || known > maxAllKnown || history > 512*61 || known < maxKnown {
		t.Errorf("%d endpoints, %d clients, %d outcomes", len(m.ledger.endpoints), known, history)
	}
}

func TestOneVotePerIPv6Network(t *testing.T) {
	a, b, c := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::ffff:2"), netip.MustParseAddr("2001:db8:0:1::1")
	if voterOf(a) != voterOf(b) || voterOf(a) == voterOf(c) {
		t.Errorf("voters: %v, %v, %v", voterOf(a), voterOf(b), voterOf(c))
	}
}

func TestClientsThatGiveUp(t *testing.T) {
	seconds := 3600
	if testing.Short() {
		seconds = 120
	}
	impatience := func(m *simulation, _, _ int) fate {
		if m.random.IntN(10) == 0 {
			return noReply
		}
		return served
	}
	for _, clients := range []int{1, 3, 20, 200} {
		for _, rate := range []float64{0.3, 1, 6} {
			if got := slices.Max(newSimulation(t, threeServers).run(seconds, visits(0, clients-1, rate, impatience))); got != "" {
				t.Errorf("%d clients, %v connections a second: %s", clients, rate, got)
			}
		}
	}
}

func TestAlarmEndsWhenAnotherDirectorGetsTheClients(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.run(60, visits(0, 60, 8, all(served)))
	failing := visits(0, 60, 8, all(noHandshake))
	m.expect(clientsFail, 6, failing)
	for a := range m.held {
		m.index.anycast[a] = true
	}
	m.routing = map[string]*gossip.Routing{"d1": {Behind: "it reaches no real server"}, "d2": {VIPs: []netip.Addr{vip}}}
	m.expect("", 1)
	m.expect(clientsFail, 10, failing) // the router ignores the preference
}
