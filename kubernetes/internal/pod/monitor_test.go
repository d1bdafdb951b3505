package pod

import (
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
