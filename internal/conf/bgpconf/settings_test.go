package bgpconf

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

func read(t *testing.T, content string) (*Options, error) {
	t.Helper()
	var raw struct {
		BGP conf.At[Raw] `yaml:"bgp"`
	}
	r, err := conf.Parse("f.yaml", []byte(content), &raw)
	if err != nil {
		return nil, err
	}
	o := Read(r, raw.BGP, "/etc/drover/f.yaml")
	return o, r.Err()
}

func TestRead(t *testing.T) {
	o, err := read(t, "bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]}")
	if err != nil {
		t.Fatal(err)
	}
	want := &Options{AS: 65001, Peers: []Peer{{Address: netip.MustParseAddr("10.0.0.1"), AS: 65000, Port: 179}}, HoldTime: 9 * time.Second, ConnectRetry: 5 * time.Second, BFD: 300 * time.Millisecond,
		Restart: 30 * time.Second, Socket: DefaultSocket}
	if !o.Equal(want) {
		t.Errorf("got %+v", o)
	}
	o, err = read(t, `bgp: {as: "1.10", router_id: 192.0.2.1, bfd: false, hold_time: 30s, graceful_restart: 5s, socket: /s, communities: ["65000:100", no-export],
  peers: [{address: "fe80::1%eth0", as: 4200000000, port: 1179, password_file: secret, multihop: true}, {address: "2001:db8::1", as: 1}]}`)
	if err != nil {
		t.Fatal(err)
	}
	if o.AS != 1<<16+10 || o.BFD != 0 || !slices.Equal(o.Communities, []uint32{65000<<16 + 100, 0xffffff01}) || o.Socket != "/s" || o.RouterID != netip.MustParseAddr("192.0.2.1") ||
		o.Peers[0] != (Peer{Address: netip.MustParseAddr("fe80::1%eth0"), AS: 4200000000, Port: 1179, PasswordFile: "/etc/drover/secret", Multihop: true}) {
		t.Errorf("got %+v", o)
	}
	if o, err := read(t, ""); o != nil || err != nil {
		t.Errorf("without the mapping: %v, %v", o, err)
	}
}

func TestReadOfRouters(t *testing.T) {
	o, err := read(t, `bgp:
  as: 65001
  communities: ["4200000000:1:2", "65000:100"]
  peers:
    - {address: 10.0.0.1, as: 65000, local_address: 10.0.0.5, hold_time: 30s, bfd: false, ttl_security: true, communities: [no-export, "65000:1:7"]}
    - {interface: eth2, as: 65020, bfd: 1s, connect_retry: 1m}
  advertisements: [{vips: [198.51.100.0/24]}, {vips: [198.51.100.10, 192.0.2.1], preference: 200, prepend: 3, peers: [eth2]}]
  aggregates: [{prefix: 198.51.100.0/24, summary_only: true}]
`)
	if err != nil {
		t.Fatal(err)
	}
	want := []Peer{
		{Address: netip.MustParseAddr("10.0.0.1"), AS: 65000, Port: 179, LocalAddress: netip.MustParseAddr("10.0.0.5"), HoldTime: 30 * time.Second, BFD: -1, TTLSecurity: true, Communities: "65000:1:7 65535:65281"},
		{Address: netip.MustParseAddr("fe80::%eth2"), AS: 65020, Port: 179, DualStack: true, BFD: time.Second, ConnectRetry: time.Minute},
	}
	if !slices.Equal(o.Peers, want) || o.LargeCommunities != "4200000000:1:2" || !slices.Equal(o.Communities, []uint32{65000<<16 + 100}) {
		t.Errorf("%+v", o)
	}
	if !slices.Equal(o.Aggregates, []Aggregate{{netip.MustParsePrefix("198.51.100.0/24"), true}}) {
		t.Errorf("%+v", o.Aggregates)
	}
	if a := o.Advertisements[1]; a.Preference != 200 || a.Prepend != 3 {
		t.Errorf("%+v", a)
	}
	for route, want := range map[string]int{"198.51.100.10/32": 1, "198.51.100.11/32": 0, "198.51.100.0/24": 0, "192.0.2.2/32": -1} {
		got := AdvertisementOf(o.Advertisements, netip.MustParsePrefix(route))
		if want < 0 && got != nil || want >= 0 && got != &o.Advertisements[want] {
			t.Errorf("%s: %+v, want %d", route, got, want)
		}
	}
	vips := []netip.Addr{netip.MustParseAddr("198.51.100.10"), netip.MustParseAddr("198.51.100.11"), netip.MustParseAddr("2001:db8::1")}
	if got := o.VIPsOf(o.Peers[0].Address, vips); !slices.Equal(got, vips[1:2]) {
		t.Errorf("the first router gets %v", got)
	}
	if got := o.VIPsOf(o.Peers[1].Address, vips); !slices.Equal(got, vips) {
		t.Errorf("the second router gets %v", got)
	}
	again := *o
	if again.Advertisements = slices.Clone(o.Advertisements); !o.Equal(&again) {
		t.Error("not equal to its copy")
	}
	if again.Advertisements[1].Preference = 100; o.Equal(&again) {
		t.Error("equal with another preference")
	}
}

func TestComplaints(t *testing.T) {
	for in, want := range map[string]string{
		"{peers: [{address: 10.0.0.1, as: 1}]}":                                                                      "1:6: bgp: as: is required",
		"{as: 1}":                                                                                                    "1:6: bgp: peers: is required: the routers, each with address and as",
		"{as: 0, peers: [{address: 10.0.0.1, as: 1}]}":                                                               "1:11: bgp: as: 0 is out of range: must be between 1 and 4294967294",
		"{as: 1.70000, peers: [{address: 10.0.0.1, as: 1}]}":                                                         `1:11: bgp: as: "1.70000" is not an AS number, such as 65001`,
		"{as: 1, peers: [{address: 10.0.0.1}]}":                                                                      "1:22: bgp: peers[0]: as: is required",
		"{as: 1, peers: [{address: 10.0.0.1, as: 1}, {address: 10.0.0.1, as: 2}]}":                                   "1:60: bgp: peers[1]: address: 10.0.0.1 is already a peer in line 1",
		`{as: 1, peers: [{address: "fe80::1", as: 1}]}`:                                                              "1:32: bgp: peers[0]: address: fe80::1 is link-local: must name the interface, as in fe80::1%eth0",
		"{as: 1, communities: [x], peers: [{address: 10.0.0.1, as: 1}]}":                                             `1:28: bgp: communities: "x" is not a community, such as "65000:100", "4200000000:1:2" or no-export`,
		"{as: 1, hold_time: 3500ms, peers: [{address: 10.0.0.1, as: 1}]}":                                            "1:25: bgp: hold_time: 3500ms is not a whole number of seconds, between 3s and 1h0m0s",
		"{as: 1, graceful_restart: 2m, peers: [{address: 10.0.0.1, as: 1}]}":                                         "1:32: bgp: graceful_restart: 2m is out of range: must be between 1s and 40s",
		"{as: 1, peers: [{address: 10.0.0.1, as: 1, local_address: \"fd00::1\"}]}":                                   "1:64: bgp: peers[0]: local_address: fd00::1 is not in the address family of the router, 10.0.0.1",
		"{as: 1, peers: [{address: 10.0.0.1, as: 1, ttl_security: true, multihop: true}]}":                           "1:63: bgp: peers[0]: ttl_security: requires a router on a network of this host, and cannot be used with multihop",
		"{as: 1, connect_retry: 1s, peers: [{address: 10.0.0.1, as: 1}]}":                                            "1:29: bgp: connect_retry: 1s is out of range: must be between 2s and 10m0s",
		"{as: 1, peers: [{address: 10.0.0.1, as: 1, hold_time: 1s}]}":                                                "1:60: bgp: peers[0]: hold_time: 1s is out of range: must be between 3s and 1h0m0s",
		"{as: 1, peers: [{address: 10.0.0.1, as: 1, bfd: 1ms}]}":                                                     "1:54: bgp: peers[0]: bfd: 1ms is out of range: must be between 10ms and 10s",
		"{as: 1, peers: [{address: 10.0.0.1, as: 1, next_hop: \"fd00::1\"}]}":                                        "1:59: bgp: peers[0]: next_hop: is for VIPs of the other address family, which need dual_stack: true",
		"{as: 1, peers: [{address: 10.0.0.1, as: 1, dual_stack: true, next_hop: 10.0.0.2}]}":                         "1:77: bgp: peers[0]: next_hop: 10.0.0.2 is in the address family of the router: must be an address of this host in the other one",
		"{as: 1, peers: [{interface: eth0, address: 10.0.0.1, as: 1}]}":                                              "1:34: bgp: peers[0]: interface: is for an unnumbered router, and cannot be used with address",
		"{as: 1, peers: [{interface: a/b, as: 1}]}":                                                                  `1:34: bgp: peers[0]: interface: "a/b" is not the name of an interface, such as eth0`,
		"{as: 1, peers: [{interface: eth0, as: 1}, {interface: eth0, as: 2}]}":                                       "1:60: bgp: peers[1]: interface: eth0 is already a peer in line 1",
		`{as: 1, communities: ["4294967295:1:1"], peers: [{address: 10.0.0.1, as: 1}]}`:                              `1:28: bgp: communities: "4294967295:1:1" is not a community, such as "65000:100", "4200000000:1:2" or no-export`,
		"{as: 1, advertisements: [{preference: 200}], peers: [{address: 10.0.0.1, as: 1}]}":                          "1:31: bgp: advertisements[0]: vips: is required: addresses of VIPs, or networks with VIPs",
		"{as: 1, advertisements: [{vips: [192.0.2.1], preference: 50}], peers: [{address: 10.0.0.1, as: 1}]}":        "1:63: bgp: advertisements[0]: preference: 50 is out of range: must be between 51 and 4294967295",
		"{as: 1, advertisements: [{vips: [192.0.2.1], peers: [10.0.0.2]}], peers: [{address: 10.0.0.1, as: 1}]}":     `1:59: bgp: advertisements[0]: peers: "10.0.0.2" is not one of the peers of bgp`,
		"{as: 1, aggregates: [{prefix: 192.0.2.1/24}], peers: [{address: 10.0.0.1, as: 1}]}":                         "1:36: bgp: aggregates[0]: prefix: 192.0.2.1/24 has host bits set: did you mean 192.0.2.0/24?",
		"{as: 1, aggregates: [{prefix: 192.0.2.1}], peers: [{address: 10.0.0.1, as: 1}]}":                            "1:36: bgp: aggregates[0]: prefix: 192.0.2.1 is not a network with VIPs, such as 198.51.100.0/24",
		"{as: 1, aggregates: [{prefix: 192.0.2.0/24}, {prefix: 192.0.0.0/16}], peers: [{address: 10.0.0.1, as: 1}]}": "1:60: bgp: aggregates[1]: prefix: 192.0.0.0/16 overlaps with another aggregate",
		"{as: 1, router_id: \"::1\", peers: [{address: 10.0.0.1, as: 1}]}":                                           "1:25: bgp: router_id: ::1 is not a router id: must have the form of an IPv4 address",
	} {
		if _, err := read(t, "bgp: "+in); err == nil || err.Error() != "f.yaml:"+want {
			t.Errorf("%s\n got %v\nwant %s", in, err, want)
		}
	}
}
