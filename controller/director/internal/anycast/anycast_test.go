package anycast

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/ipvs"
)

// The condition decides whether a VIP is advertised, and whether routers should prefer another site.
func TestConditions(t *testing.T) {
	vip := netip.MustParseAddr("198.51.100.10")
	down := func(kept bool) health.Verdict { return health.Verdict{State: health.Down, Kept: kept, Weight: 1} }
	for _, tc := range []struct {
		name, service    string
		first, second    health.Verdict
		answers, healthy bool
	}{
		{"no results yet", "checks: [tcp]", health.Verdict{}, health.Verdict{}, true, true},
		{"one server is up", "checks: [tcp]", down(false), health.Verdict{State: health.Up, Weight: 1}, true, true},
		{"all are down", "checks: [tcp]", down(false), down(false), false, false},
		{"all went down at once and stay in service", "checks: [tcp]", down(true), down(true), true, false},
		{"sorry server", "checks: [tcp], health: {sorry_server: 10.0.0.13}", down(false), down(false), true, false},
		{"no checks", "name: web", health.Verdict{}, health.Verdict{}, true, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f, err := spec.Parse("director.yaml", []byte("director: {interface: eth0}\nvips: [{address: 198.51.100.10, announce: none}]\nservices:\n- {address: 198.51.100.10, port: 80, real_servers: [10.0.0.11, 10.0.0.12], "+tc.service+"}\n"))
			if err != nil {
				t.Fatal(err)
			}
			svc := &f.Spec.Services[0]
			view := health.View{svc.Key: {Servers: map[ipvs.DestKey]health.Verdict{svc.RealServers[0].DestKey: tc.first, svc.RealServers[1].DestKey: tc.second}}}
			c := Conditions(view, &f.Spec, nil)[vip]
			if a, h := !c.Down, c.Impaired == ""; a != tc.answers || h != tc.healthy {
				t.Errorf("answers %t, healthy %t", a, h)
			}
		})
	}
}

// A director can be active for its other VIPs while it serves no anycast VIP.
func TestOnlyTheAnycastGroupCountsAsServed(t *testing.T) {
	for _, tc := range []struct {
		group, role string
		want        bool
	}{
		{controller.AnycastGroup, "active", true},
		{controller.AnycastGroup, "standby", false},
		{spec.DefaultGroup, "active", false},
	} {
		if got := isActiveAnycast(directorstatus.GroupStatus{Group: tc.group, Role: tc.role}); got != tc.want {
			t.Errorf("%s in group %s: got %t", tc.role, tc.group, got)
		}
	}
}
