package pod

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

func TestNewPodsWaitUntilTheyHaveJoined(t *testing.T) {
	for _, row := range []struct {
		name, nodes, voters, former string
		behind, ready               bool
	}{
		{"a voter", "a b d", "a b d", "", false, true},
		{"not yet a voter", "a b d", "a b c", "", false, false},
		{"during the change", "a b d", "a b d", "a b c", false, false},
		{"without the connections", "a b d", "a b d", "", true, false},
		{"mode priority has no voters", "a d", "", "", false, true},
	} {
		c := clusterState{Node: "d", Groups: [1]groupState{{Voters: strings.Fields(row.voters), FormerVoters: strings.Fields(row.former)}},
			Members: []memberState{{Name: "d", Behind: row.behind}}}
		if row.voters == "" {
			c.Mode = "priority"
		}
		if err := c.joined(strings.Fields(row.nodes)); (err == nil) != row.ready {
			t.Errorf("%s: %v", row.name, err)
		}
	}
}

func TestEventsNameTheRemedy(t *testing.T) {
	for voters, want := range map[string]string{
		"a b c":         "survive the loss",
		"a b c d:off e": "survive the loss",
		"a":             "would stop all Services: the directors are on a; add nodes",
		"a b c:off":     "no response from c; restore their pods",
		"a b c:deleted": "name exactly two in nodes",
		"a b:off c:off": "no director serves",
	} {
		p := testPlanner(voters, "")
		s := &Summary{Serving: p.director.active(), Redundant: p.director.redundant()}
		if got := describe(&status{Voters: p.Voters, Nodes: p.nodes}, p.director, s); !strings.Contains(got.Message, want) {
			t.Errorf("%s: got %v, want %s", voters, got, want)
		}
	}
}

func TestServingIsObserved(t *testing.T) {
	for _, row := range []struct {
		name, voters, outage, want string
		serving, redundant         bool
	}{
		{"all is well", "a b c", "", "survive the loss", true, true},
		{"one standby lacks IPVS", "a b c:noipvs", "", "kernel modules missing on c", true, true},
		{"all standbys lack it", "a b:noipvs c:noipvs", "", "missing on b, c; load ip_vs and ip_vs_wrr", true, false},
		{"the active director lacks it", "a:noipvs b:noipvs c:noipvs", "", "a, lacks the kernel module ip_vs", false, false},
		{"all nodes are excluded", "a b c", "no nodes", "no director serves the Services: no nodes", false, false},
	} {
		p := testPlanner(row.voters, "")
		st := &status{Known: true, Director: true, Voters: p.Voters, Nodes: p.nodes}
		s, reports := new(Monitor).summarize(t.Context(), st, p.director, row.outage)
		event := describe(st, p.director, s)
		metricsMatch := s.Serving == row.serving && s.Redundant == row.redundant
		if !reports || !metricsMatch || !strings.Contains(event.Message, row.want) {
			t.Errorf("%s: got %+v, with the event %v", row.name, s, event)
		}
	}
}

func TestOtherPodsReportTheOutageOfTheActiveOne(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(marshal(Summary{Director: true, Active: true, Outage: "no nodes"}))
	}))
	defer server.Close()
	holder := netip.MustParseAddrPort(server.Listener.Addr().String())
	standby := &clusterState{Groups: [1]groupState{{Role: "standby", Active: "a"}}}
	for name, c := range map[string]*clusterState{"a standby": standby, "a spare": {}} {
		m := &Monitor{node: "b", port: holder.Port()}
		st := &status{Known: true, Director: c == standby, Voters: []string{"a"}, Nodes: map[string]Node{"a": {Address: holder.Addr()}}}
		if s, reports := m.summarize(t.Context(), st, c, ""); s.Serving || reports {
			t.Errorf("%s: got %+v, and records an event: %t", name, s, reports)
		}
	}
}

func TestOutageOnlyExcusesTheProbeOfTheActiveDirector(t *testing.T) {
	failure := errors.New("failure")
	for name, row := range map[string]struct {
		role, outage         string
		director, controller error
		ready                bool
	}{
		"the active director in an outage": {role: "active", outage: "no IPVS", director: failure, ready: true},
		"without an outage":                {role: "active", director: failure},
		"its controller fails":             {role: "active", outage: "no IPVS", controller: failure},
		"a standby in an outage":           {role: "standby", outage: "no IPVS", ready: true},
		"it could not take over":           {role: "standby", outage: "no IPVS", director: failure},
	} {
		c := &clusterState{Groups: [1]groupState{{Role: row.role, Active: "a", Voters: []string{"a"}}}}
		if err := c.ready([]string{"a"}, row.outage, row.director, row.controller); (err == nil) != row.ready {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
