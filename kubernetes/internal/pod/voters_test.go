package pod

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
)

// testPlanner returns the planner of node a. A node can have a state, as in "b:off". Its director is active if it reaches a majority.
func testPlanner(voters, candidates string) *planner {
	p := &planner{record: newRecord(), self: "a", values: new(Values), nodes: make(map[string]Node), director: new(clusterState),
		site: testSite(), watch: new(stopwatch)}
	for i, text := range strings.Fields(voters + " " + candidates) {
		name, state, _ := strings.Cut(text, ":")
		m := member{Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, name[0]})}, Connected: state != "old", Blank: state == "blank"}
		switch state {
		case "deleted":
		case "retired", "reselected":
			m.Retired, p.nodes[name] = true, Node{Exists: true, Selected: state == "reselected"}
		case "answers": // although its Node is deleted
			m.Addresses[0] = netip.MustParseAddr("10.0.0.252")
		case "unready": // but its address answers
			p.nodes[name], m.Addresses[0] = Node{Exists: true, Selected: true}, netip.MustParseAddr("10.0.0.252")
		default:
			p.nodes[name] = Node{Exists: true, Ready: state != "off", Selected: state != "unselected", Leaving: state == "leaving",
				Cordoned: state == "cordoned", Excluded: state == "excluded"}
		}
		p.Members[name] = m
		if i < len(strings.Fields(voters)) {
			p.Voters = append(p.Voters, name)
		}
	}
	p.settle()
	for _, name := range filter(p.Voters, func(name string) bool { return p.nodes[name].Ready }) {
		m := memberState{Name: name, State: "alive"}
		if slices.Contains(strings.Fields(voters), name+":noipvs") {
			m.MissingModules = []string{"ip_vs"}
		}
		p.director.Members = append(p.director.Members, m)
	}
	if 2*len(p.director.Members) > len(p.Voters) && !strings.Contains(voters, "blank") {
		p.director.Groups[0] = groupState{Role: "active", Active: "a", Voters: p.Voters}
	}
	return p
}

func TestVotersFollowTheNodes(t *testing.T) {
	for _, row := range []struct{ name, voters, candidates, nodes, option, want string }{
		{"an installation", "", "a b c", "", "", "a b c anew"},
		{"growth", "a", "b c", "", "", "a b c"},
		{"a deleted node", "a b c:deleted", "d", "", "", "a b d"},
		{"a node before its deletion", "a b c:leaving", "d", "", "", "a b d"},
		{"no successor", "a b c:deleted", "", "", "", "a b c"},
		{"a dead successor", "a b c:deleted", "d:off", "", "", "a b c"},
		{"a reboot", "a b c:off", "d", "", "briefly", "a b c"},
		{"a lost node", "a b c:off", "d", "", "", "a b d"},
		{"an unreachable majority", "a b:off c:off", "d e", "", "", "a b c"},
		{"one unreachable, one deleted", "a b:off c:deleted", "d e", "", "", "a b c"},
		{"all unreachable", "b:off c:off d:off", "a", "", "", "b c d"},
		{"an unready majority with keep", "a b:off c:off", "d e", "", "keep", "a anew"},
		{"one unready, one deleted, with keep", "a b:off c:deleted", "", "", "keep", "a anew"},
		{"all unready with keep", "b:off c:off d:off", "a", "", "keep", "a anew"},
		{"an unready majority that answers", "a b:unready c:off", "d e", "", "keep", "a b c"},
		{"an unready minority with keep", "a b c:off", "", "", "keep", "a b c"},
		{"cordoned nodes", "a b:cordoned c:cordoned", "d e", "", "", "a d e"},
		{"one successor for two cordoned nodes", "a b:cordoned c:cordoned", "d", "", "", "a b d"},
		{"two drained workers", "a b:cordoned c:cordoned", "d:excluded e:excluded", "", "", "a d e"},
		{"the workers return", "a b:excluded c:excluded", "d e", "", "", "a d e"},
		{"the last director with IPVS", "a:cordoned b:noipvs c:noipvs", "d", "", "", "a b c"},
		{"the last two with IPVS", "a:cordoned b:cordoned c:noipvs", "d e", "", "", "a c d"},
		{"another one has IPVS", "a:cordoned b c:noipvs", "d", "", "", "b c d"},
		{"a cordoned successor", "a b c:cordoned", "d:cordoned", "", "", "a b c"},
		{"it is better than none", "a b c:deleted", "d:cordoned", "", "", "a b d"},
		{"only cordoned nodes", "", "a:cordoned b:cordoned c:cordoned", "", "", "a b c anew"},
		{"a cordoned node by name", "a b c:cordoned", "d", "a b c", "", "a b c"},
		{"a deleted majority", "a b:deleted c:deleted", "", "", "", "a anew"},
		{"a deleted majority that runs", "a b:answers c:deleted", "", "", "", "a b c"},
		{"the survivor is unreachable", "b:off c:deleted d:deleted", "a", "", "", "b c d"},
		{"all deleted", "b:deleted c:deleted d:deleted", "a", "", "", "a anew"},
		{"empty disks", "a:blank b:blank c:blank", "", "", "", "a anew"},
		{"the last disk is unreachable", "a:blank b:blank c:off", "", "", "", "a b c"},
		{"a selector", "a b:unselected c:unselected", "", "", "", "a"},
		{"a selector for other nodes", "b:retired c:retired d:retired", "a", "", "briefly", "a anew"},
		{"a corrected selector", "b:reselected c:retired d:retired", "a", "", "briefly", "b c d"},
		{"a corrected selector without a pod", "b:reselected c:retired d:retired", "a", "", "", "a anew"},
		{"an upgrade", "a b:old c:deleted", "d", "", "", "a b c"},
		{"fewer names", "a b c", "", "b", "", "b"},
		{"other names", "a b c", "d e f", "d e f", "", "d e f"},
		{"a mistyped name", "a b c", "", "a x", "", "a b c"},
		{"a pair", "a b", "", "", "", "a b anew priority"},
		{"two of three", "a b", "", "", "had three", "a b"},
		{"two of three by name", "a b", "", "a b", "had three", "a b anew priority"},
		{"a pair grows", "a b", "c", "", "priority", "a b anew"},
		{"an unreachable peer", "a b:off", "c d", "", "priority", "a b priority"},
		{"a deleted peer", "a b:deleted", "c", "", "priority", "a c priority"},
		{"a deleted peer without a successor", "a b:deleted", "", "", "priority", "a anew"},
		{"another peer", "a b", "c", "b c", "priority", "b c priority"},
	} {
		p := testPlanner(row.voters, row.candidates)
		p.values.Nodes = strings.Fields(row.nodes)
		before, duration := p.Voters, 10*time.Minute
		switch row.option {
		case "briefly":
			duration = 50 * time.Second
		case "keep":
			p.WithoutMajority = "keep"
		case "had three":
			p.HadThree = true
		case "priority":
			p.Priority, p.director.Groups[0] = true, groupState{Role: "active", Active: "a"}
		}
		for d := time.Duration(0); d < duration && p.Generation == 0 && slices.Equal(p.Voters, before); d += followInterval {
			p.watch.beginPass(time.Unix(1, 0).Add(d))
			p.advance()
		}
		got := strings.Join(p.Voters, " ") + map[bool]string{true: " anew"}[p.Generation > 0] + map[bool]string{true: " priority"}[p.Priority]
		if got != row.want {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}
