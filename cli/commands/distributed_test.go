package commands

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/cli/services"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// A pool is not a service, but explain accepts its name.
func TestExplainPool(t *testing.T) {
	f, err := distconf.ParseShared("f", []byte("listeners: [{address: 0.0.0.0, port: 80}]\n"+
		"pools: [{name: app, port: 80, real_servers: [10.0.0.9]}]\nroutes: [{pool: app}]\n"))
	if err != nil {
		t.Fatal(err)
	}
	socket := fakeDaemon(t, map[string]any{"/v1/services": api.Services{Pools: drains.Pools(f.Pools, nil, nil)}, "/v1/cluster": "{}"})
	for _, tc := range []struct {
		args   []string
		status int
		out    string
	}{
		{[]string{"app"}, 0, "pool app of the distributors\n  real server 10.0.0.9:80 (10.0.0.9:80) gets requests, and no distributor reports a problem\n    - weight 1; the specification lists it\n"},
		{[]string{"other"}, 1, ""},
	} {
		status, out, errs := drover(t.Context(), "", append([]string{"explain", "--director", socket}, tc.args...)...)
		if status != tc.status || out != tc.out || (errs == "") != (status == 0) {
			t.Errorf("%q: %d, %q, %q", tc.args, status, out, errs)
		}
	}
	status, out, errs := drover(t.Context(), "", "explain", "--director", socket, "-o", "json", "app")
	var list []api.Service
	if err := json.Unmarshal([]byte(out), &list); err != nil || status != 0 || errs != "" {
		t.Fatalf("%d, %v, %q, %q", status, err, out, errs)
	}
	wrongPool := len(list) != 1 || list[0].Pool != "app" || list[0].State != admin.In
	wrongCount := wrongPool || len(list[0].Servers) != 1
	if wrongCount || list[0].Servers[0].Server != "10.0.0.9:80" || list[0].Servers[0].State != admin.In {
		t.Errorf("%+v", list)
	}
}

func TestExplainDistributed(t *testing.T) {
	f, err := distconf.ParseShared("f", []byte(`{listeners: [{address: 0.0.0.0, port: 80}], pools: [{name: app, port: 80, real_servers: [10.0.0.9]}], routes: [{pool: app}], drained: [web1]}`))
	if err != nil {
		t.Fatal(err)
	}
	members := []api.Member{{Name: "web1", State: "alive", Agent: &gossip.Agent{Pool: "app", Address: netip.MustParseAddr("10.0.0.11"),
		Weight: 2}}}
	for name, state := range map[string]string{"l1": "down", "l2": "down", "l3": "failed", "l4": ""} {
		members = append(members, api.Member{Name: name, State: "alive",
			Distributor: &gossip.Distributing{Out: map[string]string{"app/10.0.0.9:80": state}}})
	}
	slices.SortFunc(members, func(a, b api.Member) int { return strings.Compare(a.Name, b.Name) })
	const (
		web1 = "  real server web1 (10.0.0.11:80) gets no new requests, as it is drained; to change that: drover server undrain web1\n    - weight 0; it announces itself as a member\n"
		old  = "  real server 10.0.0.9:80 (10.0.0.9:80) gets requests from some distributors only, as its checks fail at l1, l2; as it has failed requests at l3\n    - weight 1; the specification lists it\n"
		pool = "pool app of the distributors\n"
	)
	for text, want := range map[string]string{"web1": pool + web1, "10.0.0.9": pool + old, "app": pool + old + web1, "other": ""} {
		if got := services.ExplainDistributed(services.FindPools(drains.Pools(f.Pools, f.Drained, members), text)); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", text, got, want)
		}
	}
}
