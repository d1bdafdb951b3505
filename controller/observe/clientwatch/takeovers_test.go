package clientwatch

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

const blind = "gateway=unverified to=unverified"

// takeOver returns the successor of a director that has crashed after some seconds of traffic, and some of silence.
func takeOver(t *testing.T, busy, silent int) *simulation {
	old, m := newSimulation(t, threeServers), newSimulation(t, threeServers)
	clear(m.held)
	m.setEchoes(blind, "")
	for i := range busy + silent {
		if i < busy {
			visits(0, 59, 20, all(served))(old)
		}
		old.round()
		old.Steady = old.paths.steadyVIPs(old.now)
		m.directors = []peer{old.peer}
		m.round()
	}
	m.directors = nil
	m.run(5)
	m.held[vip] = true
	return m
}

func TestClientsMustFollowATakeover(t *testing.T) {
	const missing = "degraded clients_missing"
	takeOver(t, 20, 0).expect("", 0, visits(0, 59, 0.2, all(served)))
	takeOver(t, 20, 15).expect("", 0)
	takeOver(t, 2, 0).expect("", 0)

	m := takeOver(t, 20, 0)
	m.expect(missing, 15, monitoring)
	m.run(1, visits(0, 0, 1, all(served)))
	m.expect("", 0)

	m = takeOver(t, 20, 0)
	m.expect(missing, 15)
	m.setEchoes("to=ok", "")
	m.expect("", 0)
}

func TestUnwatchedPathIsANotice(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.setEchoes(blind, blind)
	m.expect("", 0)
	if !slices.ContainsFunc(m.problems, func(p problem.Problem) bool { return p.Code == problem.NotWatched.Code }) {
		t.Errorf("got %+v", m.problems)
	}
}

func TestServersOfSourcesNeedNotReturnEchoes(t *testing.T) {
	for _, sources := range [][]spec.Source{nil, {{Name: "k8s", Addresses: []netip.Prefix{netip.PrefixFrom(vip, 32)}}}} {
		m := newSimulation(t, threeServers)
		m.index.spec.Sources = sources
		m.setEchoes("gateway=ok to=ok tunnel=unverified", "gateway=ok to=ok")
		m.expect("", 0)
		notice := slices.ContainsFunc(m.problems, func(p problem.Problem) bool { return p.Code == problem.NotWatched.Code })
		if notice != (sources == nil) {
			t.Errorf("with the sources %v: got %+v", sources, m.problems)
		}
	}
}

func TestLostEchoWithEstablishedConnections(t *testing.T) {
	m := newSimulation(t, threeServers)
	m.setEchoes("gateway=ok to=lost", "")
	m.expect("degraded vip_unreachable", 3, func(m *simulation) {
		if m.paths.doubted[vip] {
			m.ledger.acknowledged[vip] = m.now
		}
	})
	m.expect("critical vip_unreachable", 30)

	m.ledger.acknowledged[vip] = m.now // at the end of that outage, which does not excuse the next
	m.setEchoes("gateway=ok to=ok", "")
	m.run(1)
	m.setEchoes("gateway=ok to=lost", "")
	m.expect("critical vip_unreachable", 3)
}

func TestImpatientClientsWithNAT(t *testing.T) {
	for f, want := range map[fate]string{impatient: "no replies of", rejected: "probably rejected"} {
		m := newSimulation(t, strings.Replace(threeServers, "checks", "forwarding: masquerade, checks", 1))
		m.run(20, visits(0, 9, 8, all(served)))
		m.run(20, visits(0, 9, 8, all(f)))
		if !strings.Contains(m.cause(), want) {
			t.Errorf("got %q, want %q", m.cause(), want)
		}
	}
}

func TestUpperThreshold(t *testing.T) {
	m := newSimulation(t, "{name: web, address: 10.0.0.100, port: 80, real_servers: [{address: 10.0.0.11, upper_threshold: 8}]}")
	svc := m.index.service(web)
	table := []ipvs.ServiceEntry{{Service: svc.Service, Destinations: []ipvs.DestinationEntry{{Destination: svc.RealServers[0].Destination}}}}
	var state saturation
	for i, x := range []struct {
		connections uint32
		want        int
	}{{7, 0}, {8, 1}, {6, 1}, {5, 0}, {7, 0}} {
		var problems []problem.Problem
		table[0].Destinations[0].Counts.Inactive = x.connections
		state, problems = state.update(m.site, table)
		if len(problems) != x.want {
			t.Errorf("step %d: got %+v", i, problems)
		}
	}
}
