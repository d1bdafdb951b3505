package page

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
)

func TestPromotionPromisesOnlyWhatCanHappen(t *testing.T) {
	maintenance := gossip.Ineligibility{Code: gossip.InMaintenance, Text: "maintenance"}
	for want, change := range map[string]func(c *api.Cluster, d2 *api.Member){
		"[a] Group a moves from d1 to d2 within a second. Group b does not move: d2 is in maintenance.": func(_ *api.Cluster, d2 *api.Member) {
			d2.Ineligible = map[string]gossip.Ineligibility{"b": maintenance}
		},
		"error: d2 is in maintenance": func(_ *api.Cluster, d2 *api.Member) {
			d2.Ineligible = map[string]gossip.Ineligibility{"a": maintenance, "b": maintenance}
		},
		"error: d2 is not eligible because a tracker fails": func(c *api.Cluster, _ *api.Member) {
			c.Node, c.Groups[0].Reason, c.Groups[1].Active = "d2", "a tracker fails", "d2"
		},
		"error: d2 cannot take over, because it lacks the latest version": func(c *api.Cluster, _ *api.Member) {
			c.Node, c.Groups[0].Outdated, c.Groups[1].Outdated = "d2", true, true
		},
		"error: d2 cannot take over, because the active director still answers ARP": func(c *api.Cluster, _ *api.Member) {
			c.Node, c.Groups[0].Blocked, c.Groups[1].Blocked = "d2", true, true
		},
		"error: d2 cannot take over, because it was stopped": func(_ *api.Cluster, d2 *api.Member) { d2.State = "left" },
		"error: d2 cannot get a majority, because d2 reaches only 1 of 3 voters": func(c *api.Cluster, _ *api.Member) {
			c.Node, c.Members[0].State, c.Members[2].State = "d2", "failed", "failed"
		},
		"error: d2 is already active": func(c *api.Cluster, _ *api.Member) { c.Groups[0].Active, c.Groups[1].Active = "d2", "d2" },
		"[] Group a moves from d1 to d2 once the last lease has expired.": func(c *api.Cluster, _ *api.Member) {
			c.Members[0].State = "failed"
		},
	} {
		voters := []string{"d1", "d2", "w"}
		c := &api.Cluster{Node: "d1", Mode: "lease",
			Groups: []api.Group{{Name: "a", Active: "d1", Voters: voters}, {Name: "b", Active: "d1", Voters: voters}},
			Members: []api.Member{{Name: "d1", Role: "director", State: "alive"}, {Name: "d2", Role: "director", State: "alive"},
				{Name: "w", Role: "witness", State: "alive"}}}
		change(c, &c.Members[1])
		var got string
		if p, err := planPromotion(c, "d2"); err != nil {
			got = "error: " + err.Error()
		} else {
			got = fmt.Sprintf("[%s] %s", p.handovers("")[0].Group, strings.Join(p.effects(), " "))
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
