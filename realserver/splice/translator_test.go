package splice

import (
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

func TestOnlyLegitimateAddressesAreTranslated(t *testing.T) {
	addrs := func(list ...string) (out []netip.Addr) {
		for _, a := range list {
			out = append(out, netip.MustParseAddr(a))
		}
		return out
	}
	x := translator{network: &network{addresses: addrs("10.0.0.21", "10.0.0.23")}, peers: &peers{byName: map[string]*peer{
		"l1": {DirectReturn: gossip.DirectReturn{Addresses: addrs("10.0.0.11"), Servers: addrs("10.0.0.21", "10.0.0.22")},
			vips: addrs("10.0.0.100")},
		"s2": {DirectReturn: gossip.DirectReturn{Addresses: addrs("10.0.0.22")}},
	}}}
	for _, c := range []struct {
		name, node, client, vip, source, server string
		want                                    bool
	}{
		{"a distributor's connection", "l1", "192.0.2.1", "10.0.0.100", "10.0.0.11", "10.0.0.21", true},
		{"an unknown node", "other", "192.0.2.1", "10.0.0.100", "10.0.0.11", "10.0.0.21", false},
		{"a node without a distributor", "s2", "192.0.2.1", "10.0.0.100", "10.0.0.22", "10.0.0.21", false},
		{"no VIP of its pools", "l1", "192.0.2.1", "10.0.0.101", "10.0.0.11", "10.0.0.21", false},
		{"the connection of another host", "l1", "192.0.2.1", "10.0.0.100", "10.0.0.12", "10.0.0.21", false},
		{"to another host", "l1", "192.0.2.1", "10.0.0.100", "10.0.0.11", "10.0.0.22", false},
		{"to an address that is not in its pools", "l1", "192.0.2.1", "10.0.0.100", "10.0.0.11", "10.0.0.23", false},
		{"a client on loopback", "l1", "127.0.0.1", "10.0.0.100", "10.0.0.11", "10.0.0.21", false},
		{"two families", "l1", "2001:db8::1", "10.0.0.100", "10.0.0.11", "10.0.0.21", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			at := func(a string) netip.AddrPort { return netip.AddrPortFrom(netip.MustParseAddr(a), 443) }
			s := splicing{Client: tupleOf(at(c.client), at(c.vip)), Upstream: tupleOf(at(c.source), at(c.server))}
			if got := x.permits(c.node, &s); got != c.want {
				t.Errorf("got %t", got)
			}
		})
	}
}

func TestConnectionOfAContainerLastsUntilTheLastAcknowledgement(t *testing.T) {
	var x translator
	f := &flow[translation]{entry: entry{State: active, ClientFIN: 1, ServerFIN: 1, Sent: 5000, Delivered: 1000}}
	x.check(f, false, time.Now()) // its socket is never listed
	if !f.over.IsZero() {
		t.Error("it has ended while the server repeats segments")
	}
	f.Delivered = f.Sent
	if !f.closed() {
		t.Error("it is open after the last acknowledgement")
	}
}
