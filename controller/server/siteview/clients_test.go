package siteview

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

func TestProblemsOfClientsBecomeReasons(t *testing.T) {
	svc := new(spec.Service)
	svc.Addr = netip.MustParseAddr("192.0.2.10")
	for _, tt := range []struct {
		name             string
		problem          problem.Problem
		reasons, serving int
		serves           bool
	}{
		{"some clients", problem.Problem{Severity: problem.Critical, Service: "web"}, 1, 2, true},
		{"all clients of the VIP", problem.Problem{Severity: problem.Critical, VIP: "192.0.2.10", Total: true}, 1, 2, false},
		{"a notice", problem.Problem{Severity: problem.Notice, VIP: "192.0.2.10", Total: true}, 1, 2, true},
		{"one real server", problem.Problem{Severity: problem.Critical, Service: "web", Server: "b"}, 0, 1, true},
		{"another service of the VIP", problem.Problem{Severity: problem.Critical, VIP: "192.0.2.10", Service: "mail", Total: true}, 0, 2, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := api.Service{Name: "web", State: admin.In, Servers: []api.Server{{Name: "a", State: admin.In}, {Name: "b", State: admin.In}}}
			addClients(&s, svc, &clientwatch.Evidence{Problems: []gossip.Reported{{Problem: tt.problem}}})
			if len(s.Reasons) != tt.reasons || s.Count(api.Serving) != tt.serving || verdict.Serves(&s) != tt.serves {
				t.Errorf("got %+v", s)
			}
		})
	}
}
