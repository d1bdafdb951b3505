package status

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

func TestIncidents(t *testing.T) {
	now := time.Now()
	open := []api.Incident{{Key: "host/web2", Severity: admin.Degraded, Since: now.Add(-time.Minute), Title: "web2 is down",
		Awaits: "web2 serves again", Delivered: []string{"pager"}}}
	for _, c := range []struct {
		state string
		wide  bool
		want  string
	}{
		{admin.Healthy, true, "INCIDENT SEVERITY SINCE SENT TO PROBLEM host/web2 degraded 1m0s pager web2 is down; " +
			"it ends when web2 serves again"},
		{admin.Healthy, false, "the pager still has 1 open incident; drover status -o wide shows everything"},
		{admin.Degraded, false, ""},
	} {
		var b strings.Builder
		v := Director{Cluster: &api.Cluster{Incidents: open}, Result: admin.Verdict{State: c.state}, Wide: c.wide, Now: now}
		if err := v.printIncidents(&b); err != nil || strings.Join(strings.Fields(b.String()), " ") != c.want {
			t.Errorf("%s, wide %t: got %q, %v", c.state, c.wide, &b, err)
		}
	}
}

func TestDrainedInPools(t *testing.T) {
	var b strings.Builder
	v := Director{Services: &api.Services{Pools: []api.Service{
		{Name: "blog", Servers: []api.Server{{Name: "app1", State: admin.In}}},
		{Name: "shop", Servers: []api.Server{{Name: "app1", State: admin.In}, {Name: "app2", State: admin.Drained}}},
	}}}
	v.printDrainedInPools(&b)
	if b.String() != "drained in pool shop: app2\n" {
		t.Errorf("got %q", &b)
	}
}
