package agent

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/realserver/listening"
)

func TestFormerVIPsStayForTheirConnections(t *testing.T) {
	vip := netip.MustParseAddr("192.0.2.10")
	type moment struct {
		seconds    int
		wanted     bool
		incomplete bool
		open       bool
		err        error
		kept       bool
	}
	for name, moments := range map[string][]moment{
		"without connections":      {{0, false, false, false, nil, false}},
		"until the last has ended": {{0, false, false, true, nil, true}, {5, false, false, false, nil, false}},
		"until the deadline": {{0, false, false, true, nil, true}, {9, false, false, true, nil, true},
			{10, false, false, true, nil, false}},
		"if they are unknown": {{0, false, false, false, errors.ErrUnsupported, true},
			{10, false, false, false, errors.ErrUnsupported, false}},
		"while records are missing": {{0, false, true, false, nil, true}, {99, false, true, false, nil, true},
			{100, false, false, true, nil, true}},
		"with a new deadline after a rollback": {{0, false, false, true, nil, true}, {5, true, false, true, nil, true},
			{20, false, false, true, nil, true}},
	} {
		var now moment
		f := newFormerNeeds([]netip.Addr{vip}, func(_ []netip.Addr, each func(listening.Connection)) error {
			if now.open {
				each(listening.Connection{Local: netip.AddrPortFrom(vip, 80), State: listening.Established})
			}
			return now.err
		})
		for _, now = range moments {
			wanted := map[need]bool{}
			if now.wanted {
				wanted[need{VIP: vip}] = true
			}
			got := f.update(wanted, !now.incomplete, 10*time.Second, time.Unix(int64(now.seconds), 0))
			lingers := now.kept && !now.wanted && !now.incomplete
			if (len(got) == 1) != now.kept || f.lingers != lingers {
				t.Errorf("%s, at %d s: has %v, lingers %t", name, now.seconds, got, f.lingers)
			}
		}
	}
}

// The two records of a director arrive separately, and in any order.
func TestListedHostKeepsItsVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		r1, _ := gossiptest.Join(t, &net, "r1", cluster.RealServer)
		d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director, r1.Address().String())
		m := &member{node: r1, former: newFormerNeeds(nil, func([]netip.Addr, func(listening.Connection)) error { return nil })}
		c := &agentconf.Config{Pool: "web", Learn: true, Address: netip.MustParseAddr("198.51.100.11"), Drain: time.Minute}
		vips, spec := []netip.Addr{netip.MustParseAddr("192.0.2.10")}, gossip.Spec{Hash: "1"}
		tunnels := []gossip.Tunnel{{VIP: vips[0], Type: "ipip"}}
		expect := func(when string, err error, want string) {
			t.Helper()
			time.Sleep(gossipTime)
			if vips, tunnels, _ := m.neededVIPs(c); err != nil || fmt.Sprint(vips, len(tunnels)) != want {
				t.Errorf("%s: %v and %v (%v), want %s", when, vips, tunnels, err, want)
			}
		}
		expect("in the pool", gossip.DirectorRecord.Publish(d1, gossip.Director{Spec: spec, Pools: map[string][]netip.Addr{"web": vips},
			Tunnels: &gossip.Tunnels{Pools: map[string][]gossip.Tunnel{"web": tunnels}}}), "[192.0.2.10] 0")
		expect("before the list arrives", gossip.DirectorRecord.Publish(d1, gossip.Director{Spec: spec, Listed: "a"}), "[192.0.2.10] 1")
		listed := gossip.Listed{Digest: "a", Groups: []gossip.ListedGroup{{Hosts: []netip.Addr{c.Address}, VIPs: vips, Tunnels: tunnels}}}
		expect("listed", gossip.ListedRecord.Publish(d1, listed), "[192.0.2.10] 1")
		listed.Digest, listed.Groups[0].Hosts = "b", []netip.Addr{c.Address.Next()}
		expect("with records that differ", gossip.ListedRecord.Publish(d1, listed), "[192.0.2.10] 1")
		expect("no longer listed", gossip.DirectorRecord.Publish(d1, gossip.Director{Spec: spec, Listed: "b"}), "[] 0")
	})
}
