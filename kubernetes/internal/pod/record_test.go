package pod

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/controller/spec"
)

// testSite has a Service at 10.0.0.254, and another host at 10.0.0.252.
func testSite() *site {
	return &site{networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("fd00::/64")},
		used:     map[netip.Addr]bool{netip.MustParseAddr("10.0.0.254"): true},
		answered: func(a netip.Addr) (bool, error) { return a.String() == "10.0.0.252", nil }}
}

func TestAddressesOfDirectors(t *testing.T) {
	for _, x := range []struct{ name, addresses, named, reserved, want string }{
		{"the highest free ones", "10.0.0.240/28", "", "", "[10.0.0.253] [10.0.0.251]"},
		{"both families", "fd00::100/120 10.0.0.10-10.0.0.20", "", "", "[10.0.0.20 fd00::1ff] [10.0.0.19 fd00::1fe]"},
		{"not from a reserved range", "10.0.0.240/28", "", "10.0.0.248/29", "[10.0.0.247] [10.0.0.246]"},
		{"named ones", "10.0.0.240/28", "10.0.0.5 10.0.0.6", "", "[10.0.0.6] [10.0.0.5]"},
		{"too few", "10.0.0.252/30", "", "", "node b needs an address in 10.0.0.0/24: none is free"},
		{"another network", "192.0.2.0/28", "", "", "outside of the network of the nodes"},
		{"a typing error", "10.0.0.240-250", "", "", "addresses: "},
	} {
		t.Run(x.name, func(t *testing.T) {
			r, v := make(record), &Values{Addresses: strings.Fields(x.addresses), DirectorAddresses: strings.Fields(x.named)}
			v.Nodes = []string{"a", "b"}
			reserved, _ := parseRanges(strings.Fields(x.reserved))
			err := r.complete(v, reserved, testSite())
			if got := fmt.Sprint(r["a"].Addresses, r["b"].Addresses, err); !strings.Contains(got, x.want) {
				t.Errorf("got %s, want %s", got, x.want)
			}
		})
	}
}

// Each step starts the pod of one node.
func TestChangesOfNodes(t *testing.T) {
	secret, r := &Secret{Data: make(map[string][]byte)}, make(record)
	for _, x := range []struct{ name, node, nodes, addresses, want string }{
		{"the first pod", "a", "a b", "10.0.0.16/28", "10.0.0.31 priority existing=false leaving=false"},
		{"a new range moves no director", "b", "a b", "10.0.0.32/28", "10.0.0.30 priority existing=false leaving=false"},
		{"a node is added", "c.example", "a b c.example", "10.0.0.32/28", "10.0.0.47 lease existing=true leaving=false"},
		{"the others follow", "a", "a b c.example", "10.0.0.32/28", "10.0.0.31 lease existing=false leaving=false"},
		{"the last one follows", "b", "a b c.example", "10.0.0.32/28", "10.0.0.30 lease existing=false leaving=false"},
		{"a later restart", "a", "a b c.example", "10.0.0.32/28", "10.0.0.31 lease existing=false leaving=false"},
		{"a replacement", "d", "a b d", "10.0.0.32/28", "10.0.0.46 lease existing=true leaving=false"},
		{"the replaced node", "c.example", "a b d", "10.0.0.32/28", "10.0.0.47 lease existing=true leaving=true"},
	} {
		v := &Values{Addresses: []string{x.addresses}, Nodes: strings.Fields(x.nodes), Lease: "1s"}
		key := string(secret.Data[clusterKey])
		files, err := r.join(secret, v, x.node, nil, testSite())
		if err != nil {
			t.Fatalf("%s: %v", x.name, err)
		}
		if key != "" && key != string(files[keyPath]) {
			t.Errorf("%s: the key has changed", x.name)
		}
		var st start
		f, err := spec.Parse(directorPath, files[directorPath])
		if err != nil || json.Unmarshal(files[startPath], &st) != nil {
			t.Fatalf("%s: %v", x.name, err)
		}
		got := fmt.Sprintf("%s %s existing=%t leaving=%t", st.Addresses[0], f.Cluster.Mode, f.Cluster.Existing, st.Leaving)
		if got != x.want {
			t.Errorf("%s: got %s, want %s", x.name, got, x.want)
		}
	}
}
