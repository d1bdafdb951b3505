package drains

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestStatesOfPoolServers(t *testing.T) {
	out := map[string]string{"app/a1": "down", "app/db/10.0.0.2": "failed", "app/db/10.0.0.1": "off"}
	r := newPoolReports([]api.Member{
		{Name: "l1", State: "alive", Distributor: &gossip.Distributing{Out: out, Failures: map[string]string{"app/a1": "refused"}}},
		{Name: "l2", State: "failed", Distributor: &gossip.Distributing{}},
		{Name: "a2", State: "alive", Agent: &gossip.Agent{Draining: true}},
	})
	for server, want := range map[string]string{
		"a":  "in",
		"a1": "out: its checks fail at l1: refused",
		"a2": "drained: its agent is being stopped",
		"a3": "drained: it is drained",
		"db": "out: its agent or the active director reports it as down at l1",
	} {
		got, reasons := r.stateOf([]string{"a3"}, "app", server, false)
		for _, why := range reasons {
			got += ": " + why.Text
		}
		if got != want {
			t.Errorf("%s is %q, want %q", server, got, want)
		}
	}
}

// BenchmarkPools measures what an open page costs a director with 1,000 members in a pool, at each update.
func BenchmarkPools(b *testing.B) {
	for _, down := range []int{0, gossip.MaxOut} {
		var members []api.Member
		out := map[string]string{}
		for i := range 1000 {
			name, address := fmt.Sprint("web", i), netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
			members = append(members, api.Member{Name: name, State: "alive", Agent: &gossip.Agent{Pool: "app", Address: address, Weight: 1}})
			if i < down {
				out["app/"+name] = "down"
			}
		}
		for i := range 4 {
			members = append(members, api.Member{Name: fmt.Sprint("l", i), State: "alive", Distributor: &gossip.Distributing{Out: out}})
		}
		b.Run(fmt.Sprint(down, " down"), func(b *testing.B) {
			for b.Loop() {
				Pools([]distconf.Pool{{Name: "app", Port: 80}}, nil, members)
			}
		})
	}
}
