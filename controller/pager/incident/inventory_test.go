package incident

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

func TestCapacityOfAService(t *testing.T) {
	for name, c := range map[string]struct {
		server  api.Server
		working int
		faulty  bool
	}{
		"drained":          {api.Server{State: admin.Drained, Drain: new(api.Drain)}, 2, false},
		"drained and down": {api.Server{State: admin.Drained, Drain: new(api.Drain), Health: "down"}, 1, false},
		"missing":          {api.Server{State: api.Out}, 1, true},
		"not checked yet":  {api.Server{State: admin.Drained, Reasons: []api.Reason{{Source: "check"}}}, 1, false},
	} {
		s := make(Services)
		s.Add(&api.Service{Name: "web", State: admin.In, Servers: []api.Server{c.server, {State: admin.In}}})
		if want := (Capacity{Serves: true, Size: 2, Working: c.working, HasFaulty: c.faulty}); s["web"] != want {
			t.Errorf("%s: got %+v, want %+v", name, s["web"], want)
		}
	}
}

// withDistributors returns a site with live distributors, an agent in the pool shop, and one in another pool.
func withDistributors(t *testing.T, records ...gossip.Distributing) *inventory {
	t.Helper()
	f, err := spec.ParseSpec("site.yaml", []byte(`
vips: []
services: []
listeners: [{address: 0.0.0.0, port: 80}]
routes: [{pool: shop}]
pools:
  - {name: shop, port: 80, real_servers: [{name: listed, address: 10.0.0.21}]}
  - {name: named, port: 80, real_servers: [app.example.org]}`))
	if err != nil {
		t.Fatal(err)
	}
	members := []api.Member{
		{Name: "member", State: "alive", Agent: &gossip.Agent{Pool: "shop"}},
		{Name: "moved", State: "alive", Agent: &gossip.Agent{Pool: "blog"}},
		{Name: "witness", State: "alive"},
	}
	for i := range records {
		members = append(members, api.Member{Name: fmt.Sprint("proxy", i), State: "alive", Distributor: &records[i]})
	}
	return inventoryOf(&Site{Spec: &f.Spec, Cluster: &api.Cluster{Members: members}})
}

func withPools(states ...gossip.PoolState) gossip.Distributing {
	return gossip.Distributing{PoolStates: states}
}

func TestCapacityOfAPool(t *testing.T) {
	up := withPools(gossip.PoolState{Name: "shop", Servers: 1, Serving: 1})
	out := withPools(gossip.PoolState{Name: "shop", Servers: 1, Down: 1})
	other, full := withPools(gossip.PoolState{Name: "blog"}), withPools(make([]gossip.PoolState, gossip.MaxRates)...)
	for name, c := range map[string]struct {
		records []gossip.Distributing
		serves  bool
	}{
		"only in the specification":   {[]gossip.Distributing{other}, false},
		"on one distributor":          {[]gossip.Distributing{other, up}, true},
		"out on the second":           {[]gossip.Distributing{up, out}, false},
		"unused":                      {[]gossip.Distributing{withPools(gossip.PoolState{Name: "shop", Unused: true})}, true},
		"omitted from a full list":    {[]gossip.Distributing{full}, true},
		"out, and omitted by another": {[]gossip.Distributing{out, full}, false},
	} {
		if got, exists := withDistributors(t, c.records...).capacity(&watch{Pool: "shop"}); !exists || got.Serves != c.serves {
			t.Errorf("%s: got %+v, %t", name, got, exists)
		}
	}
}

func TestPresenceOfAServer(t *testing.T) {
	checked, replica := withPools(gossip.PoolState{Name: "shop"}), withPools(gossip.PoolState{Name: "shop"})
	replica.Out = map[string]string{"shop/member": verdict.OtherRoleInPool}
	for name, c := range map[string]struct {
		w      watch
		record gossip.Distributing
		want   presence
	}{
		"a member":                     {watch{Pool: "shop", Server: "member", PoolSize: 2}, checked, serving},
		"with another role":            {watch{Pool: "shop", Server: "member", PoolSize: 2}, replica, serving},
		"the distributor has no pools": {watch{Pool: "shop", Server: "member", PoolSize: 2}, withPools(), notServing},
		"now in another pool":          {watch{Pool: "shop", Server: "moved", PoolSize: 2}, checked, removed},
		"now in no pool":               {watch{Pool: "shop", Server: "witness", PoolSize: 2}, checked, removed},
		"listed":                       {watch{Pool: "shop", Server: "listed"}, checked, serving},
		"no longer listed":             {watch{Pool: "shop", Server: "former"}, checked, removed},
		"the address of a name":        {watch{Pool: "named", Server: "10.0.0.22"}, checked, serving},
		"its service is being removed": {watch{Service: "web", Server: "member"}, checked, removed},
	} {
		if got := withDistributors(t, c.record).presenceOf(&c.w); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
