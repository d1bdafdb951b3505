package siteview

import (
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
)

// In priority mode, a director that is alive loses its groups both by preemption and through a fault.
func TestFailureOfALiveDirectorInPriorityMode(t *testing.T) {
	for _, tc := range []struct {
		name       string
		ineligible map[string]gossip.Ineligibility
		rivals     []api.Rival
		want       bool
	}{
		{name: "preempted"},
		{name: "fault of its host", ineligible: map[string]gossip.Ineligibility{"a": {Code: gossip.HostFault}}, want: true},
		{name: "still claims the group", rivals: make([]api.Rival, 1), want: true},
		{name: "in maintenance", ineligible: map[string]gossip.Ineligibility{"a": {Code: gossip.InMaintenance}},
			rivals: make([]api.Rival, 1)},
	} {
		m := &api.Member{Name: "d1", State: "alive", Ineligible: tc.ineligible}
		if got := hasFailed(m, &api.Group{Name: "a", Rivals: tc.rivals}, "priority"); got != tc.want {
			t.Errorf("%s: got %t, want %t", tc.name, got, tc.want)
		}
	}
}
