package agentconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestTunnelAndAddressKeys(t *testing.T) {
	const (
		alone  = "vips: [192.0.2.10]\n"
		member = "cluster: {name: web1, address: 10.0.1.11, key_file: key, voters: [{name: d1, address: 10.0.0.5}]}\n"
	)
	for text, want := range map[string]string{
		alone: "&{[] 1500}",
		alone + "tunnel: {directors: 10.0.0.5, mtu: 1400}":                                 "&{[{{ipip 0 } 192.0.2.10 [10.0.0.5]}] 1400}",
		alone + "tunnel: {type: gue, port: 6080, checksum: remote, directors: [10.0.0.5]}": "{gue 6080 remote}",
		alone + member + "tunnel: gre":                                                     "<nil>",
		member + "pool: web\ntunnel: {mtu: 1400}":                                          "<nil>",
		alone + "tunnel: ipip":                                                             "directors: is required",
		alone + "tunnel: {type: gue, directors: 10.0.0.5}":                                 "port: is required",
		alone + "tunnel: {port: 1, directors: 10.0.0.5}":                                   "only for type gue",
		alone + "tunnel: {checksum: true, directors: 10.0.0.5}":                            "only for types gue and gre",
		alone + "tunnel: {directors: 0.0.0.0}":                                             "cannot be the source of a tunnel",
		alone + "tunnel: {directors: 192.0.2.10}":                                          "cannot be the source of a tunnel",
		member + "pool: web\ntunnel: gre":                                                  "can only have mtu with pool",
		member + "pool: web\naddress: [10.0.1.11, 'fd01::11']":                             "<nil>",
		member + "pool: web\naddress: [10.0.1.11, 10.0.1.12]":                              "one IPv4 and one IPv6 address",
	} {
		c, err := Parse("test", []byte(text))
		got := fmt.Sprint("error: ", err)
		if err == nil {
			got = fmt.Sprint(c.Tunnels)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s:\ngot  %s\nwant %s", text, got, want)
		}
	}
}

func TestEmptyListOfDirectorsIsUnenforceable(t *testing.T) {
	const file = "vips: [192.0.2.10]\ncluster: {name: a, address: 10.0.0.11, key_file: k, join: [10.0.0.5]}\ntunnel:\n  directors: "
	for value, want := range map[string]int{"": 1, "[]": 1, "[10.0.0.5]": 0} {
		c, err := Parse("", []byte(file+value))
		if err != nil || len(c.Unenforceable) != want {
			t.Errorf("%q: got %+v, %v", value, c, err)
		}
	}
}
