package director

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
)

func TestSeparateSubnets(t *testing.T) {
	p := netip.MustParsePrefix
	got := separateSubnets("d1", map[string][]netip.Prefix{
		"d1": {p("10.0.0.0/24"), p("fd00::/64")}, "d2": {p("fd00::/64")}, "d3": {p("10.0.1.0/24")}, "older": nil})
	if len(got) != 1 || !strings.Contains(got[0], "with d3, which is in another subnet (10.0.1.0/24, here 10.0.0.0/24)") {
		t.Errorf("got %q", got)
	}
}

func TestBlockedSync(t *testing.T) {
	for exposed, want := range map[bool]problem.Severity{true: problem.Degraded, false: problem.Notice} {
		sync := &gossip.SyncReport{Detail: "224.0.0.81:8848", Table: &gossip.TableReport{SilentHolders: []string{"d1"}, Exposed: exposed}}
		got := blockedSync(map[string]gossip.Director{"d1": {}, "d2": {Sync: sync}}, &spec.Spec{Services: make([]spec.Service, 1)})
		if len(got) != 1 || got[0].Severity != want || got[0].Text != "d2 receives no sync datagrams from d1 (224.0.0.81:8848)" {
			t.Errorf("exposed %t: %+v", exposed, got)
		}
	}
}
