package spec

import (
	"net/netip"
	"strings"
	"testing"
)

// A VIP that is the address of another node or a router is rejected with its location in the file.
func TestVIPOfAnotherHost(t *testing.T) {
	const text = `director: {interface: eth0}
cluster: {name: d1, key_file: key, voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}]}
bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]}
vips:
- 10.0.0.100
- `
	for vip, want := range map[string]string{
		"10.0.0.101": "",
		"10.0.0.5":   "", // no other host loses its address
		"10.0.0.6":   "d.yaml:6:3: vips[1]: address: 10.0.0.6 is the address of node d2: must be an address that no host uses",
		"10.0.0.1":   "d.yaml:6:3: vips[1]: address: 10.0.0.1 is the address of a router (bgp: peers): must be an address that no host uses",
	} {
		_, err := Parse("d.yaml", []byte(text+vip+"\nservices: []\n"))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", vip, err, want)
		}
	}
	err := VIPError("x", []byte("vips: [10.0.0.1,\n {address: 10.0.0.7/24}]\nservices: []\n"), netip.MustParseAddr("10.0.0.7"), "is in use")
	if err == nil || err.Error() != "x:2:12: vips[1]: address: is in use" {
		t.Error(err)
	}
}
