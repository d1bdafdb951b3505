package gossip_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
)

func TestIsRebooting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(clustertest.Network)
		first, _ := gossiptest.Join(t, net, "d1", cluster.Director)
		join := func(reboots bool) (stop func()) {
			agent, stop := gossiptest.Join(t, net, "web1", cluster.RealServer, first.Address().String())
			err := gossip.AgentRecord.Publish(agent, gossip.Agent{Pool: "web"})
			if reboots {
				err = errors.Join(err, gossip.RebootRecord.Publish(agent, true))
			}
			if err != nil {
				t.Fatal(err)
			}
			return stop
		}
		expect := func(when string, n *cluster.Node, want bool) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := gossip.IsRebooting(n, "web1"); got != want {
				t.Errorf("%s: got %t", when, got)
			}
		}
		stop := join(true)
		expect("during its drain", first, false)
		stop()
		expect("after its stop", first, true)
		later, _ := gossiptest.Join(t, net, "d2", cluster.Director, first.Address().String())
		expect("on a director that has started since", later, true)
		if absence := later.Absence("web1"); absence < 2*time.Minute-5*time.Second {
			t.Errorf("that director knows of an absence of %s", absence)
		}
		stop = join(false)
		expect("after its return", first, false)
		stop()
		expect("after a later stop", first, false)
	})
}
