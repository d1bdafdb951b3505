package arpclaims

import (
	"bytes"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/arp/frame"
)

func TestArpTable(t *testing.T) {
	addrs := func(list ...string) (out []netip.Addr) {
		for _, s := range list {
			out = append(out, netip.MustParseAddr(s))
		}
		return out
	}
	r := Report{VIP: netip.MustParseAddr("10.0.0.100"), Interface: "eth0", Claimants: []claimant{}}
	for _, tc := range []struct {
		add  claimant
		want string
	}{
		{claimant{}, "no host answers for 10.0.0.100 on eth0: clients there cannot reach it\n"},
		{claimant{MAC: frame.MAC{2, 0, 0, 0, 0, 5}, ThisHost: true, Addresses: addrs("10.0.0.5")}, `MAC                FIRST  COUNT  HOST
02:00:00:00:00:05  -      -      this host, also 10.0.0.5
1 host answers for 10.0.0.100 on eth0
`},
		{claimant{MAC: frame.MAC{2, 0, 0, 0, 0, 0x11}, FirstMS: 0.25, Count: 5, Unasked: 1, Addresses: addrs("10.0.0.11", "fe80::11")}, `MAC                FIRST  COUNT  HOST
02:00:00:00:00:05  -      -      this host, also 10.0.0.5
02:00:00:00:00:11  0.2ms  5      also 10.0.0.11, fe80::11; 1 of 5 unasked
2 hosts answer for 10.0.0.100 on eth0: clients will reach either
`},
		{claimant{MAC: frame.MAC{2, 0, 0, 0, 0, 0x12}, FirstMS: 1200, Count: 1}, `MAC                FIRST     COUNT  HOST
02:00:00:00:00:05  -         -      this host, also 10.0.0.5
02:00:00:00:00:11  0.2ms     5      also 10.0.0.11, fe80::11; 1 of 5 unasked
02:00:00:00:00:12  1200.0ms  1      unknown (name candidates with --hosts)
3 hosts answer for 10.0.0.100 on eth0: clients will reach either
`},
	} {
		if tc.add.MAC != (frame.MAC{}) {
			r.Claimants = append(r.Claimants, tc.add)
		}
		var b bytes.Buffer
		if err := r.WriteTable(&b); err != nil {
			t.Fatal(err)
		}
		if b.String() != tc.want {
			t.Errorf("got:\n%s\nwant:\n%s", &b, tc.want)
		}
	}
}
