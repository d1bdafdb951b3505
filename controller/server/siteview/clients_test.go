package siteview

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
)

func TestProblemsOfClientsBecomeReasons(t *testing.T) {
	svc := new(spec.Service)
	svc.Addr = netip.MustParseAddr("192.0.2.10")
	for _, tt := range []struct {
		name             string
		problem          gossip.Problem
		reasons, serving int
		serves           bool
	}{
		{"some clients", gossip.Problem{Severity: gossip.Critical, Service: "web"}, 1, 2, true},
		{"all clients of the VIP", gossip.Problem{Severity: gossip.Critical, VIP: "192.0.2.10", Total: true}, 1, 2, false},
		{"a notice", gossip.Problem{Severity: gossip.Notice, VIP: "192.0.2.10", Total: true}, 1, 2, true},
		{"one real server", gossip.Problem{Severity: gossip.Critical, Service: "web", Server: "b"}, 0, 1, true},
		{"another service of the VIP", gossip.Problem{Severity: gossip.Critical, VIP: "192.0.2.10", Service: "mail", Total: true}, 0, 2, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := api.Service{Name: "web", State: api.In, Servers: []api.Server{{Name: "a", State: api.In}, {Name: "b", State: api.In}}}
			addClients(&s, svc, &clientwatch.Evidence{Problems: []gossip.Reported{{Problem: tt.problem}}})
			if len(s.Reasons) != tt.reasons || s.Count(api.Serving) != tt.serving || verdict.Serves(&s) != tt.serves {
				t.Errorf("got %+v", s)
			}
		})
	}
}
