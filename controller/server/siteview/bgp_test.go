package siteview

import (
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

func TestStatesOfRoutesAreExplained(t *testing.T) {
	var svc spec.Service
	svc.Addr = netip.MustParseAddr("198.51.100.10")
	routing := func(state gossip.RouteState, why string) *gossip.Routing {
		return &gossip.Routing{VIPs: []netip.Addr{svc.Addr}, Routers: []gossip.Router{{State: admin.Established}},
			Demoted: []gossip.Demotion{{RouteChoice: gossip.RouteChoice{State: state, Why: why}}}}
	}
	v := view{full: &spec.Spec{VIPs: []spec.VIP{{Announce: spec.ByBGP}}}, anycast: map[netip.Addr]int{svc.Addr: 0},
		routing: map[string]*gossip.Routing{"d1": routing(gossip.RouteFirstChoice, ""), "d2": routing(gossip.RouteImpaired, "no majority"),
			"d3": routing(gossip.RouteWithdrawn, "a tracker fails")}}
	var got api.Service
	v.addRouting(&got, &svc)
	want := map[string]string{"d2": "no majority (its route is impaired)", "d3": "a tracker fails (its route is withdrawn)"}
	if !slices.Equal(got.Directors, []string{"d1", "d2"}) || !maps.Equal(got.Behind, want) {
		t.Errorf("served by %v, with the reasons %v", got.Directors, got.Behind)
	}
}
