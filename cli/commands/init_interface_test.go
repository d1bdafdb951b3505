package commands

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/initfiles"
)

func TestInitChoosesInterfaces(t *testing.T) {
	route := func(to, link string, gateway bool) hostRoute {
		return hostRoute{netip.MustParsePrefix(to), link, gateway}
	}
	host := hostNetwork{
		addresses: map[netip.Addr]string{netip.MustParseAddr("10.0.0.5"): "lan", netip.MustParseAddr("192.168.9.5"): "heartbeat"},
		routes: []hostRoute{
			route("0.0.0.0/0", "lan", true), route("10.0.0.0/8", "office", false), route("10.0.0.0/24", "lan", false),
			route("10.0.0.0/24", "lan2", false), route("192.168.9.0/24", "heartbeat", false), route("172.16.0.0/24", "dmz", false),
			route("fd00::100/128", "heartbeat", false), route("fd00::/64", "lan", false),
		},
	}
	for _, tt := range []struct {
		name, vips, director, option string
		want, site, warning          string
	}{
		{name: "one network", vips: "10.0.0.100", director: "10.0.0.5", want: "lan"},
		{name: "a heartbeat network", vips: "10.0.0.100", director: "192.168.9.5", want: "lan"},
		{name: "the default route is elsewhere", vips: "172.16.0.100", director: "10.0.0.5", want: "dmz"},
		{name: "an IPv6 VIP that is on the wrong interface now", vips: "fd00::100", director: "192.168.9.5", want: "lan"},
		{name: "VIPs in two subnets", vips: "10.0.0.100 172.16.0.100/24", director: "192.168.9.5", want: "lan",
			site: `[{address: 10.0.0.100, other_ports: closed}, {address: 172.16.0.100/24, interface: dmz, other_ports: closed}]`},
		{name: "a routed VIP follows the others", vips: "192.0.2.10 172.16.0.100", director: "192.168.9.5", want: "dmz",
			site: "vips: [{address: 192.0.2.10, other_ports: closed}, {address: 172.16.0.100, other_ports: closed}]"},
		{name: "a routed VIP", vips: "192.0.2.10", director: "10.0.0.5", want: "lan"},
		{name: "a routed VIP and a heartbeat network", vips: "192.0.2.10", director: "192.168.9.5", want: "lan", warning: "is a guess"},
		{name: "no route", vips: "2001:db8::10", director: "10.0.0.5", want: "lan", warning: "is a guess"},
		{name: "not on a director", vips: "10.0.0.100", director: "10.0.0.6", want: "eth0", warning: "eth0 is a guess"},
		{name: "the option, not on a director", vips: "10.0.0.100", director: "10.0.0.6", option: "ens3", want: "ens3"},
		{name: "the option names a second interface in the subnet", vips: "10.0.0.100", director: "10.0.0.5", option: "lan2", want: "lan2"},
		{name: "the option is wrong", vips: "10.0.0.100", director: "10.0.0.5", option: "heartbeat", want: "heartbeat",
			warning: "subnet of 10.0.0.100 on lan, not on heartbeat"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			nodes := []initfiles.Node{{Name: "d1", Address: netip.MustParseAddr(tt.director)}}
			c := &initfiles.Cluster{Interface: tt.option, Port: 80, Directors: nodes,
				Servers: []initfiles.Node{{Name: "web1", Address: netip.MustParseAddr("10.0.0.11")}}}
			if err := c.ParseVIPs(strings.Fields(tt.vips)); err != nil {
				t.Fatal(err)
			}
			warning := host.chooseInterfaces(c)
			if c.Interface != tt.want || !strings.Contains(warning, tt.warning) || tt.warning == "" && warning != "" {
				t.Errorf("got %s with warning %q, want %s with %q", c.Interface, warning, tt.want, tt.warning)
			}
			if err := c.Validate(); err != nil {
				t.Fatal(err)
			}
			if site := c.Hosts("")[0].Files["site.yaml"]; !strings.Contains(site, tt.site) {
				t.Errorf("site.yaml lacks %q:\n%s", tt.site, site)
			}
		})
	}
}

func TestInitAddsPrefixLengths(t *testing.T) {
	host := hostNetwork{addresses: map[netip.Addr]string{netip.MustParseAddr("10.0.0.5"): "lan"}, routes: []hostRoute{
		{netip.MustParsePrefix("0.0.0.0/0"), "lan", true}, {netip.MustParsePrefix("10.0.0.0/24"), "lan", false},
		{netip.MustParsePrefix("172.16.0.0/23"), "dmz", false}, {netip.MustParsePrefix("fd00::/64"), "lan", false}}}
	for _, tt := range []struct {
		vip, director string
		floating      bool
		want          int
	}{
		{vip: "10.0.0.100", director: "10.0.0.5", want: 24},
		{vip: "172.16.0.100", director: "10.0.0.5", want: 23},
		{vip: "10.0.0.100", director: "10.0.0.6", want: 24},
		{vip: "172.16.0.100", director: "10.0.0.6"},
		{vip: "10.0.0.100/32", director: "10.0.0.5", want: 32},
		{vip: "192.0.2.10", director: "10.0.0.5"},
		{vip: "fd00::100", director: "10.0.0.5"},
		{vip: "10.0.0.100", director: "10.0.0.5", floating: true},
	} {
		c := &initfiles.Cluster{Floating: tt.floating, Directors: []initfiles.Node{{Address: netip.MustParseAddr(tt.director)}}}
		if err := c.ParseVIPs([]string{tt.vip}); err != nil {
			t.Fatal(err)
		}
		host.addPrefixLengths(c)
		if got := c.Bits[c.VIPs[0]]; got != tt.want {
			t.Errorf("%+v: got %d", tt, got)
		}
	}
}

func TestInitChecksImportedInterfaces(t *testing.T) {
	host := hostNetwork{routes: []hostRoute{{to: netip.MustParsePrefix("10.0.1.0/24"), link: "eth1"}}}
	for link, want := range map[string]string{"eth1": "", "eth2": "on eth1, not on eth2"} {
		imported, err := initfiles.ParseImport("site.yaml", []byte("services: []\nvips: [{address: 10.0.1.1, interface: "+link+"}]"))
		if err != nil {
			t.Fatal(err)
		}
		got := host.checkInterface(&initfiles.Cluster{Interface: "eth0", Import: imported, VIPs: []netip.Addr{netip.MustParseAddr("10.0.1.1")}})
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", link, got, want)
		}
	}
}
