package director

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
)

// A new member takes over the address of a failed one, which does not get it back when the new one leaves.
func TestAddressIsReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director)
		m := &Members{node: d1}
		join := func(name string) (leave func()) {
			n, leave := gossiptest.Join(t, &net, name, cluster.RealServer, d1.Address().String())
			if err := gossip.AgentRecord.Publish(n,
				gossip.Agent{Pool: "web", Address: netip.MustParseAddr("10.0.0.12"), Weight: 1}); err != nil {
				t.Fatal(err)
			}
			return leave
		}
		expect := func(want string) {
			t.Helper()
			time.Sleep(time.Minute) // the gossip settles
			got := ""
			ready, _ := m.readyServers()
			for _, s := range ready {
				got += s.Name
			}
			if got != want {
				t.Errorf("the members are %q, want %q", got, want)
			}
		}
		join("first")
		expect("first")
		net.Split("first")
		expect("first")
		leave := join("second")
		expect("second")
		leave()
		expect("")
	})
}
