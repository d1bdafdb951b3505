//test:essential

package splice

import (
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/gossip"
)

func TestOneConnectionTriesAServerWhoseRepliesWereLost(t *testing.T) {
	now := time.Now()
	s := serverState{lost: failureLimit, nextTrial: now.Add(lostPause)}
	if s.admit(now) {
		t.Error("a connection is spliced during the pause")
	}
	now = now.Add(lostPause)
	if !s.admit(now) || s.admit(now) {
		t.Error("want exactly one connection after the pause")
	}
}

func TestPathsThatTheFiltersCannotServe(t *testing.T) {
	vip, own, server := netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("10.0.0.21")
	remote := netip.MustParseAddr("192.0.2.1")
	w := forwarder{
		host:    Host{VIPs: []netip.Addr{vip}},
		network: &network{addresses: []netip.Addr{own}, routes: map[netip.Addr]route{server: {link: 2, mtu: 1500, adjacent: true}}},
		peers:   &peers{byAddress: map[netip.Addr]*peer{server: {alive: true, DirectReturn: gossip.DirectReturn{Translates: true}}}},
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
