package commands

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

func TestRestartAvoidsStandbysWithoutModules(t *testing.T) {
	g := api.Group{Name: "default", VIPs: []string{"10.0.0.100"}, Successors: []string{"d2"}}
	st := &api.Cluster{Node: "d1", Mode: string(clusterconf.Lease), Members: []api.Member{{Name: "d1"}, {Name: "d2"}}}
	st.Members[1].MissingModules = []string{"ip_vs_mh"}
	got := failingTrackers(st, g.Name, "d2")
	if !hasOnlyWorseStandbys(st, g) || !strings.Contains(got, "d2 lacks the kernel modules ip_vs_mh") {
		t.Errorf("a standby without a scheduler is not worse, or not named: %q", got)
	}
	st.Members[0].MissingModules = []string{"ip_vs_mh"}
	if hasOnlyWorseStandbys(st, g) {
		t.Error("a standby that lacks the same module is worse")
	}
}
