package siteview

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
)

// An undrain only gives a weight to a listed server.
func TestAdviceForWeight0(t *testing.T) {
	for _, tc := range []struct {
		name            string
		member, byAgent bool
		want            string
	}{
		{"listed", false, true, "drover server undrain web web1"},
		{"by the settings of a member", true, false, "drover server edit -w 1 web web1"},
		{"by its agent", true, true, "drover server edit -w 1 web web1, or raise weight"},
	} {
		a := &agentView{name: "web1", agent: new(gossip.Agent)}
		svc := &spec.Service{Members: []spec.MemberSettings{{Name: "web1", HasWeight: !tc.byAgent}}}
		got := whyWithoutWeight(&api.Service{Name: "web"}, svc, &spec.RealServer{Name: "web1"}, &api.Server{Name: "web1"}, a, tc.member)
		if len(got) != 1 || !strings.HasPrefix(got[0].Change, tc.want) {
			t.Errorf("%s: %+v", tc.name, got)
		}
	}
}
