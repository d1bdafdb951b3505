package commands

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

func TestRestartFollowsTrackers(t *testing.T) {
	failing := func(director string, weight int, groups ...string) admin.Tracker {
		return admin.Tracker{Director: director, Name: "web", Weight: weight, State: "failing", Groups: groups}
	}
	for name, row := range map[string]struct {
		successors string
		trackers   []admin.Tracker
		to         string // the group and the director of the first handover
		refuses    bool   // with leases
	}{
		"all pass":             {"d2 d3", nil, "a d2", false},
		"one standby is worse": {"d2 d3", []admin.Tracker{failing("d2", 1)}, "a d3", false},
		"all are worse":        {"d2 d3", []admin.Tracker{failing("d2", 1), failing("d3", 1)}, "b ", true},
		"all are as bad":       {"d2 d3", []admin.Tracker{failing("d1", 1), failing("d2", 1), failing("d3", 2)}, "a d2", false},
		"worse for one group":  {"d2 d3", []admin.Tracker{failing("d2", 1, "a"), failing("d3", 1, "a")}, "b d2", true},
		"none can take it":     {"", []admin.Tracker{failing("d2", 1), failing("d3", 1)}, "a d2", false}, // they refuse the handover
	} {
		st := &api.Cluster{Node: "d1", Trackers: row.trackers}
		for _, director := range []string{"d1", "d2", "d3"} {
			st.Members = append(st.Members, api.Member{Name: director, Role: "director", State: "alive"})
		}
		for _, group := range []string{"a", "b"} {
			st.Groups = append(st.Groups, api.Group{Name: group, Active: "d1", VIPs: []string{"192.0.2.10"},
				Successors: strings.Fields(row.successors)})
		}
		if group, to, _ := nextHandover(st, map[string]map[string]error{}); group+" "+to != row.to {
			t.Errorf("%s: hands %s to %q", name, group, to)
		}
		for _, st.Mode = range []string{"lease", "priority"} {
			err := restartRisk(st, []string{"d1", "d2", "d3"})
			if want := row.refuses && st.Mode == "lease"; (err != nil) != want || (want && !strings.Contains(err.Error(), "fails on d2")) {
				t.Errorf("%s, mode %s: got %v", name, st.Mode, err)
			}
		}
	}
}
