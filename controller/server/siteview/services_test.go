package siteview

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
)

// An address that another program moves between the directors is only missing while no live director has it.
func TestUnmanagedVIPOnAnotherDirector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director)
		d2, stop := gossiptest.Join(t, &net, "d2", cluster.Director, gossiptest.Seeds(1)...)
		address := netip.MustParseAddr("203.0.113.77")
		expect := func(when, want string) {
			t.Helper()
			time.Sleep(10 * time.Second)
			v := view{hasAddress: directorAddresses(d1)}
			if got := v.withoutVIP(address).Code; got != want {
				t.Errorf("%s: got %s, want %s", when, got, want)
			}
		}
		expect("on no director", api.ReasonNoVIP)
		if err := gossip.DirectorRecord.Publish(d2, gossip.Director{UnmanagedVIPs: []netip.Addr{address}}); err != nil {
			t.Fatal(err)
		}
		expect("on the other director", api.ReasonOtherVIP)
		stop()
		expect("on a stopped director", api.ReasonNoVIP)
	})
}
