package clientwatch

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cluster/echo"
)

const portList = "{name: web, address: 10.0.0.100, port: [80, 443, 5000-5100], checks: tcp, real_servers: [10.0.0.11, 10.0.0.12]}"

func TestClosedPorts(t *testing.T) {
	const first = "degraded port_closed 10.0.0.11"
	for _, tt := range []struct {
		name       string
		states     string // of ports 80 and 443 on each server
		down       bool   // the first server
		night, day string // clients only use port 80
	}{
		{"all are open", "ok ok ok ok", false, "", ""},
		{"one has closed", "ok closed ok ok", false, first, first},
		{"one is only open elsewhere", "ok never_open ok ok", false, first, first},
		{"it has closed on all servers", "ok closed ok closed", false, first + "; degraded port_closed 10.0.0.12",
			first + "; degraded port_closed 10.0.0.12"},
		{"it was never open anywhere", "ok never_open ok never_open", false, "", ""},
		{"a firewall drops the echoes", "ok lost ok ok", false, "", ""},
		{"a firewall rejects only the director", "closed ok ok ok", false, first, ""},
		{"the server is down", "closed closed ok ok", true, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newSimulation(t, portList)
			m.down[1] = tt.down
			probes := m.portProbes()
			for i, state := range strings.Fields(tt.states) {
				m.Results = append(m.Results, echo.Result{Target: probes[i].Target, State: echo.State(state)})
			}
			m.expect(tt.night, 3)
			m.expect(tt.day, 1, visits(0, 59, 8, all(served)))
		})
	}
}

func TestPortProbes(t *testing.T) {
	for _, tt := range []struct {
		name, services string
		want           int
	}{
		{"a list", portList, 4},
		{"one server has an agent that watches", strings.Replace(portList, "checks: tcp", "pool: web", 1), 2},
		{"one port", threeServers, 0},
		{"UDP", strings.Replace(portList, "checks: tcp", "protocol: udp", 1), 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newSimulation(t, tt.services)
			m.watchesPorts = map[netip.Addr]bool{netip.MustParseAddr("10.0.0.11"): true}
			if got := m.portProbes(); len(got) != tt.want {
				t.Errorf("got %+v, want %d echoes", got, tt.want)
			}
		})
	}
}

func TestUsedPortsOutlastTheirClients(t *testing.T) {
	m := newSimulation(t, floating)
	m.run(5, visits(0, 3, 1, all(noHandshake)))
	if got := m.ledger.usedPorts(); len(got) > 0 {
		t.Errorf("before any client was served: %v", got)
	}
	m.run(5, visits(0, 3, 1, all(served)))
	m.run(70)
	m.ledger.forget(m.now.Add(2 * knownAge))
	if got := m.ledger.usedPorts()[vip]; !slices.Equal(got, []uint16{80}) {
		t.Errorf("got %v, want port 80", got)
	}
	clear(m.held)
	m.run(5)
	if got := m.ledger.usedPorts()[vip]; !slices.Equal(got, []uint16{80}) {
		t.Errorf("after a handover: got %v, want port 80", got)
	}
}
