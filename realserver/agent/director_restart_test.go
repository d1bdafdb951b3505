package agent

import (
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
)

// gossipTime is long enough for every announcement to arrive.
const gossipTime = 10 * time.Second

// withOneDirector returns a member, and functions by which its only director announces something or leaves.
func withOneDirector(t *testing.T) (m *member, announce func(gossip.Director), leave func()) {
	t.Helper()
	var net clustertest.Network
	r1, _ := gossiptest.Join(t, &net, "r1", cluster.RealServer)
	d1, leave := gossiptest.Join(t, &net, "d1", cluster.Director, r1.Address().String())
	m = &member{log: slog.New(slog.DiscardHandler), node: r1, changed: make(chan struct{}, 1), tunnelSources: make(tunnelSources)}
	return m, func(d gossip.Director) {
		if err := gossip.DirectorRecord.Publish(d1, d); err != nil {
			t.Fatal(err)
		}
		time.Sleep(gossipTime)
	}, leave
}

func TestWithdrawnTunnelSourceStaysForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, announce, _ := withOneDirector(t)
		ip := netip.MustParseAddr
		expect := func(when, want string) {
			t.Helper()
			all, _ := m.tunnels(&agentconf.Config{Pool: "web", Address: ip("fd00::11")}, nil)
			if got := fmt.Sprint(all.List[0].Directors, all.MTU); got != want {
				t.Errorf("%s: got %s, want %s", when, got, want)
			}
		}
		pools := map[string][]gossip.Tunnel{"web": {{VIP: ip("2001:db8::10"), Type: "gre"}}}
		announce(gossip.Director{Tunnels: &gossip.Tunnels{Pools: pools, Sources: []netip.Addr{ip("fd00::5"), ip("fd01::5")}, MTU: 1400}})
		expect("at first", "[fd00::5 fd01::5] 1400")
		time.Sleep(2 * sourceGrace)
		announce(gossip.Director{Tunnels: &gossip.Tunnels{Pools: pools}})
		expect("after a restart", "[fd00::5 fd01::5] 1400")
		announce(gossip.Director{Tunnels: &gossip.Tunnels{Pools: pools, Sources: []netip.Addr{ip("fd00::5")}, MTU: 1450}})
		expect("with one of the sources", "[fd00::5 fd01::5] 1400")
		select {
		case <-m.changed:
		case <-time.After(sourceGrace):
			t.Error("the end of the grace period was not signalled")
		}
		expect("after the grace period", "[fd00::5] 1450")
	})
}

func TestServicesAreCheckedWithoutDirector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, announce, leave := withOneDirector(t)
		announce(gossip.Director{Spec: gossip.Spec{Hash: "h"}, Services: map[string][]string{"web": {"TCP 192.0.2.10:80"}}})
		last := m.services(nil, "web")
		if got := m.services(last, "other"); len(got) != 0 {
			t.Errorf("a pool without services has %v", got)
		}
		announce(gossip.Director{})
		if got := m.services(last, "web"); len(got) != 1 {
			t.Errorf("without a specification: got %v, want %v", got, last)
		}
		announce(gossip.Director{Spec: gossip.Spec{Hash: "no services"}})
		leave()
		time.Sleep(gossipTime)
		if got := m.services(last, "web"); len(got) != 1 {
			t.Errorf("without a director: got %v, want %v", got, last)
		}
	})
}
