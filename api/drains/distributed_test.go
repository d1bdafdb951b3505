package drains

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/gossip"
)

func TestDistributorName(t *testing.T) {
	f, err := spec.ParseSpec("f", []byte(`{vips: [], services: [], listeners: [{address: 0.0.0.0, port: 80}], pools: [{name: app, port: 80, real_servers: [{name: old, address: 10.0.0.9}]}], routes: [{pool: app}]}`))
	if err != nil {
		t.Fatal(err)
	}
	members := []api.Member{
		{Name: "web1", Agent: &gossip.Agent{Pool: "app", Address: netip.MustParseAddr("10.0.0.11")}},
		{Name: "db1", Agent: &gossip.Agent{Pool: "db", Address: netip.MustParseAddr("10.0.0.12")}},
	}
	for server, want := range map[string]string{"web1": "web1", "10.0.0.11": "web1", "old": "old", "10.0.0.9": "old", "10.0.0.9:81": "", "db1": "", "10.0.0.12": ""} {
		if got := strings.Join(DistributorNames(&f.Spec.Distribution, members, edit.ParseServer(server)), " "); got != want {
			t.Errorf("%s: got %q", server, got)
		}
	}
}

func TestProgressOfDistributors(t *testing.T) {
	c := api.Cluster{Spec: gossip.Spec{Version: "1.2"}, Members: []api.Member{{Name: "d1", State: "alive"}}}
	expect := func(text string, open bool) {
		t.Helper()
		if got, o := Progress(&c, []string{"web1"}); got != text || o != open {
			t.Errorf("got %q, %t, want %q, %t", got, o, text, open)
		}
	}
	expect("", false)
	l1, l2 := &gossip.Distributing{Version: "1.1"}, &gossip.Distributing{Version: "1.2", Busy: map[string]int{"web1": 2}}
	c.Members = append(c.Members, api.Member{Name: "l1", State: "alive", Distributor: l1}, api.Member{Name: "l2", State: "alive", Distributor: l2},
		api.Member{Name: "l3", State: "failed", Distributor: &gossip.Distributing{Version: "1.0"}})
	expect("the drain has not reached l1 yet", true)
	l1.Version = "1.2"
	expect("the distributors have 2 active requests", true)
	l2.Busy = nil
	expect("the distributors have no active requests", false)
}

// Each way to refer to a server of a pool results in a drain that the specification keeps.
func TestUnnamedServersAreDrained(t *testing.T) {
	const site = `{vips: [], services: [], listeners: [{address: 0.0.0.0, port: 80}], routes: [{path: /a, pool: a}, {pool: b}], pools: [
  {name: a, port: 8080, real_servers: [10.0.0.1, "fd00::1", app.example.com, {name: c, address: 10.0.0.3}]},
  {name: b, port: 9090, real_servers: [10.0.0.1]}]}`
	for server, want := range map[string]string{
		"10.0.0.1": "10.0.0.1:8080 10.0.0.1:9090", "10.0.0.1:9090": "10.0.0.1:9090", "fd00::1": "[fd00::1]:8080",
		"app.example.com": "app.example.com:8080", "10.0.0.3": "c", "c": "c", "10.0.0.9": "",
	} {
		r, err := edit.Apply([]byte(site), func(s *spec.Spec) error {
			s.Distribution.Drained = DistributorNames(&s.Distribution, nil, edit.ParseServer(server))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		f, err := spec.ParseSpec("", r.Text)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(f.Spec.Distribution.Drained, " "); got != want {
			t.Errorf("%s: drained %q, want %q", server, got, want)
		}
	}
}

func TestDrainWaitsForStickySessions(t *testing.T) {
	var c api.Cluster
	c.Spec.Version, c.Members = "1.1", make([]api.Member, 1)
	c.Members[0].State = "alive"
	c.Members[0].Distributor = &gossip.Distributing{Version: "1.1", Sessions: map[string]time.Time{"web1/10.0.0.1": time.Now()}}
	for name, want := range map[string]bool{"web1": true, "web2": false} {
		if text, open := Progress(&c, []string{name}); open != want {
			t.Errorf("%s: got %q", name, text)
		}
	}
}
