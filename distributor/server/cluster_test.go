package server

import (
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestMembersOfPoolsComeFromTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director)
		seed := d1.Address().String()
		web1, _ := gossiptest.Join(t, &net, "web1", cluster.RealServer, seed)
		web2, leave := gossiptest.Join(t, &net, "web2", cluster.RealServer, seed)
		l1, _ := gossiptest.Join(t, &net, "l1", cluster.Witness, seed)
		m := &member{node: l1}
		f := &distconf.File{Pools: []distconf.Pool{{Name: "app", Port: 8080}, {Name: "other", Port: 80}}}
		a1, a2 := netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("10.0.0.12")
		publish := func(n *cluster.Node, key string, v any) {
			t.Helper()
			if err := gossip.Record[any](key).Publish(n, v); err != nil {
				t.Fatal(err)
			}
		}
		weights := func() map[string]int {
			time.Sleep(5 * time.Second)
			m.learn()
			out := map[string]int{}
			for _, s := range f.WithMembers(m.known).Pools[0].Servers {
				out[s.Name+" "+s.Address.String()] = s.Weight
			}
			return out
		}
		want := func(what string, w map[string]int) {
			t.Helper()
			if got := weights(); !reflect.DeepEqual(got, w) {
				t.Errorf("%s: got %v, want %v", what, got, w)
			}
		}
		wantReason := func(name, address, want string) {
			t.Helper()
			pools := []admin.BalanceStatus{{Servers: []admin.BalanceServerStatus{{Name: name, Address: address, State: "off"}}}}
			m.explainOff(pools, []string{"old"})
			if s := pools[0].Servers[0]; s.OffReason != want || s.Drained != (name == "old") {
				t.Errorf("%s at %s has the reason %q, and drained is %t; want %q", name, address, s.OffReason, s.Drained, want)
			}
		}
		publish(web1, gossip.AgentRecord.Key(), gossip.Agent{Pool: "app", Address: a1, Weight: 3})
		publish(web2, gossip.AgentRecord.Key(), gossip.Agent{Pool: "app", Address: a2, Weight: 1})
		want("both announce themselves", map[string]int{"web1 10.0.0.11:8080": 3, "web2 10.0.0.12:8080": 1})

		down := healthcheck.Shared{Services: map[string]map[string]healthcheck.SharedServer{
			"TCP 10.0.0.100:8080": {"10.0.0.11:8080": {State: "down", Reason: "refused"}, "10.0.0.12:8080": {State: "up"}}}}
		publish(d1, healthRecord.Key(), down)
		want("a director that is not active has checked", map[string]int{"web1 10.0.0.11:8080": 3, "web2 10.0.0.12:8080": 1})
		publish(d1, gossip.DirectorRecord.Key(), gossip.Director{Active: []string{"default"}})
		want("the active director has marked web1 down", map[string]int{"web1 10.0.0.11:8080": 0, "web2 10.0.0.12:8080": 1})
		wantReason("web1", "10.0.0.11:8080", "director d1 reports it as down: refused")
		wantReason("old", "10.0.0.11:8080", "")
		publish(d1, healthRecord.Key(), healthcheck.Shared{})
		publish(web2, gossip.AgentRecord.Key(), gossip.Agent{Pool: "app", Address: a2, Weight: 1, Draining: true})
		want("web2 drains", map[string]int{"web1 10.0.0.11:8080": 3, "web2 10.0.0.12:8080": 0})
		publish(web1, gossip.AgentRecord.Key(), gossip.Agent{Pool: "app", Address: a1, Weight: 3,
			Down: map[string]string{"TCP 10.0.0.100:80": "connection refused"}})
		want("another service is down at web1", map[string]int{"web1 10.0.0.11:8080": 3, "web2 10.0.0.12:8080": 0})
		wantReason("web1", "10.0.0.11:80", "its agent reports that connection refused")
		wantReason("web2", "10.0.0.12:8080", "its agent is being stopped")
		leave()
		want("web2 leaves", map[string]int{"web1 10.0.0.11:8080": 3})
		if m.learn() {
			t.Error("learn reported a change without one")
		}
	})
}
