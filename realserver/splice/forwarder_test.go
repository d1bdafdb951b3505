//test:essential
//test:first

package splice

import (
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/directreturn"
)

func TestBadPathCostsFewConnections(t *testing.T) {
	x, now := translator{paths: map[pathKey]*path{}, log: slog.New(slog.DiscardHandler)}, time.Now()
	near, far := route{link: 2}, route{link: 2, gateway: netip.MustParseAddr("10.0.0.1")}
	connect := func(r route, delivered uint64) int {
		p, why := x.admit(new(splicing), r, now)
		if why != directreturn.None {
			return 0
		}
		p.waiting = append(p.waiting, &flow[translation]{entry: entry{State: active, Sent: 1, Delivered: delivered}, added: now})
		return 1
	}
	for _, step := range []struct {
		name                      string
		seconds, perSecond, works int
		want                      int // spliced connections
	}{
		{"bad from the start", 60, 100, 0, failureLimit},
		{"one trial after the pause", 120, 100, 0, 1},
		{"idle", 10, 0, 0, 0},
		{"repaired", 10, 100, 1, 1000},
		{"idle again", 10, 0, 0, 0},
		{"bad after it has worked", 60, 100, 0, provenBurst},
	} {
		got := 0
		for range step.seconds {
			for range step.perSecond {
				got += connect(far, uint64(step.works))
			}
			if connect(near, 1) == 0 {
				t.Fatalf("%s: a neighbour is relayed", step.name)
			}
			now = now.Add(time.Second)
			x.reviewPaths(now)
		}
		if got != step.want {
			t.Errorf("%s: %d connections are spliced, want %d", step.name, got, step.want)
		}
	}
}

func TestPathsThatTheFiltersCannotServe(t *testing.T) {
	vip, own, server := netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("10.0.0.21")
	remote := netip.MustParseAddr("192.0.2.1")
	w := forwarder{
		host:    Host{VIPs: []netip.Addr{vip}},
		network: &network{addresses: []netip.Addr{own}, routes: map[[2]netip.Addr]route{{server}: {link: 2, mtu: 1500, adjacent: true}}},
		peers: &peers{byAddress: map[netip.Addr]*peer{
			server: {alive: true, DirectReturn: gossip.DirectReturn{Translates: true, Verifies: true}},
		}},
		servers: map[netip.Addr]*serverState{},
	}
	for _, c := range []struct {
		name   string
		client netip.Addr
		mtu    uint32
		want   directreturn.Reason
	}{
		{"a remote client", remote, 1500, directreturn.None},
		{"a local client, which gets the VIP as its address", vip, 1500, directreturn.LocalClient},
		{"a local client with the host's address", own, 1500, directreturn.LocalClient},
		{"jumbo frames only towards the client", remote, 9000, directreturn.MTU},
	} {
		t.Run(c.name, func(t *testing.T) {
			at := func(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(a, 443) }
			e := entry{splicing: splicing{Client: tupleOf(at(c.client), at(vip)), Upstream: tupleOf(at(own), at(server)), MTU: c.mtu}}
			if got := w.checkPath(&e, time.Now()); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
