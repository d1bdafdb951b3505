package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

// eth0 has 10.0.0.0/24 and fd00::/64. The VIPs are configured for eth1.
func TestVIPsOutsideSubnets(t *testing.T) {
	const wrong = "10.0.0.100 is configured for eth1, but its subnet 10.0.0.0/24 is on eth0"
	for _, tt := range []struct {
		name, vips string
		addresses  string // of eth1
		kind       string // of eth1, which is then on top of eth0
		want       string
	}{
		{name: "a heartbeat network", vips: "10.0.0.100", addresses: "192.168.9.5/24", want: wrong},
		{name: "several VIPs are one finding", vips: "10.0.0.100, 10.0.0.101", addresses: "192.168.9.5/24", want: wrong},
		{name: "the VIP adds its subnet", vips: "10.0.0.100/24", addresses: "192.168.9.5/24,10.0.0.100/24", want: wrong},
		{name: "IPv6", vips: "'fd00::100'", addresses: "fd09::5/64", want: "fd00::/64 is on eth0"},
		{name: "a wider subnet", vips: "10.0.0.100", addresses: "10.9.0.5/8", want: wrong},
		{name: "a VLAN", vips: "10.0.0.100", addresses: "fe80::5/64", kind: "vlan", want: wrong},
		{name: "a macvlan", vips: "10.0.0.100", addresses: "fe80::5/64", kind: "macvlan"},
		{name: "a dummy", vips: "10.0.0.100", addresses: "fe80::5/64", kind: "dummy"},
		{name: "both are in the subnet", vips: "10.0.0.100", addresses: "10.0.0.7/24"},
		{name: "the VIP has a narrower subnet", vips: "10.0.0.129/28", addresses: "fe80::5/64"},
		{name: "a routed VIP", vips: "192.0.2.10", addresses: "192.168.9.5/24"},
		{name: "the VIP names the right interface", vips: "{address: 10.0.0.100, interface: eth0}", addresses: "192.168.9.5/24"},
		{name: "an anycast VIP", vips: "{address: 10.0.0.100, announce: none}", addresses: "192.168.9.5/24"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := goodDirector()
			f.Director = must(spec.Parse("director.yaml", []byte("director: {interface: eth1}\nservices: []\nvips: ["+tt.vips+"]")))
			f.link("eth0").Addrs = prefixes("10.0.0.5/24,fd00::5/64")
			l := f.link("eth1")
			l.Addrs, l.kind = prefixes(tt.addresses), tt.kind
			if tt.kind != "" {
				l.Parent = f.link("eth0").Index
			}
			got := slices.DeleteFunc(f.outages(), func(x Outage) bool { return x.ID != VIPSubnet })
			if len(got) != min(len(tt.want), 1) || len(got) > 0 && !strings.Contains(got[0].What, tt.want) {
				t.Errorf("got %v, want %q", got, tt.want)
			}
		})
	}
}
