package status

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
)

func TestPreemption(t *testing.T) {
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		name, active string
		until        time.Time
		want         string
	}{
		{"with an end", "d2", now.Add(90 * time.Second),
			"group g: d1 waits to preempt d2 until 12:01:30 (up to 1m30s more), because it is busy\n"},
		{"without an end", "d2", time.Time{}, "group g: d1 waits to preempt d2 as long as it is busy\n"},
		{"outdated", "d1", now, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			var b strings.Builder
			d1 := api.Member{Name: "d1", PreemptionWaits: []gossip.PreemptionWait{{Group: "g", Text: "it is busy", Until: test.until}}}
			printPreemption(&b, &api.Cluster{Groups: []api.Group{{Name: "g", Active: test.active}}, Members: []api.Member{d1}}, now)
			if b.String() != test.want {
				t.Errorf("got %q, want %q", b.String(), test.want)
			}
		})
	}
}
