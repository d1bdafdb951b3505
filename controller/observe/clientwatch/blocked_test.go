package clientwatch

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/ipvs"
)

func TestBlockedNetwork(t *testing.T) {
	crawler := []string{"203.0.113.129", "203.0.113.158"}
	for _, row := range []struct {
		name    string
		clients []string
		change  func(*votes)
		want    string
	}{
		{"a ban in the firewall", crawler, func(*votes) {}, "203.0.113.128/27"},
		{"IPv6", []string{"2001:db8:1:100::", "2001:db8:1:1ff::"}, func(*votes) {}, "2001:db8:1:100::/56"},
		{"two networks", []string{"203.0.113.1", "203.0.112.1"}, func(*votes) {}, ""},
		{"an office", []string{"10.1.1.1", "10.1.1.2"}, func(*votes) {}, ""},
		{"half of the clients", crawler, func(v *votes) { v.tried = 4 }, ""},
		{"no success since", crawler, func(v *votes) { v.total = true }, ""},
		{"IPVS has forwarded some", crawler, func(v *votes) { v.servers[ipvs.DestKey{}] = 1 }, ""},
		{"the table was not read", crawler, func(v *votes) { v.missing = 0 }, ""},
		{"missing replies", crawler, func(v *votes) { v.stage = handshake.Reply }, ""},
	} {
		v := votes{tried: 5}
		for _, client := range row.clients {
			v.add(&entry{client: netip.AddrPortFrom(netip.MustParseAddr(client), 1024), placement: missing})
		}
		row.change(&v)
		if got := v.blockedNetwork(); got.IsValid() != (row.want != "") || (got.IsValid() && got.String() != row.want) {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}
