package pod

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
)

// testSite has a Service at 10.0.0.254, and another host at 10.0.0.252.
func testSite() *site {
	return &site{networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("fd00::/64")},
		used: func() (map[netip.Addr]bool, error) {
			return map[netip.Addr]bool{netip.MustParseAddr("10.0.0.254"): true}, nil
		},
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
		{"unusable ranges are skipped", "192.0.2.0/28 x 10.0.0.240/28", "", "", "[10.0.0.253] [10.0.0.251] <nil>"},
		{"a typing error", "10.0.0.240-250", "", "", "addresses: "},
	} {
		t.Run(x.name, func(t *testing.T) {
			p := testPlanner("", "a b")
			clear(p.Members)
			p.values = &Values{Addresses: strings.Fields(x.addresses), DirectorAddresses: strings.Fields(x.named)}
			if x.reserved != "" {
				p.Settings = "ranges: [{name: r, auto_assign: false, addresses: [" + x.reserved + "]}]"
			}
			err := errors.Join(p.assignAddresses("a"), p.assignAddresses("b"))
			if got := fmt.Sprint(p.Members["a"].Addresses, p.Members["b"].Addresses, err); !strings.Contains(got, x.want) {
				t.Errorf("got %s, want %s", got, x.want)
			}
		})
	}
}

func TestNewRangeMovesNoDirector(t *testing.T) {
	for addresses, want := range map[string]string{"10.0.0.32/28": "[10.0.0.97]", "x": "[10.0.0.97]", "fd00::/120": "[10.0.0.97 fd00::ff]"} {
		p := testPlanner("a", "")
		p.values.Addresses = []string{addresses}
		if err := p.assignAddresses("a"); err != nil || fmt.Sprint(p.Members["a"].Addresses) != want {
			t.Errorf("%s: got %v, %v, want %s", addresses, p.Members["a"].Addresses, err, want)
		}
	}
}

func TestInvalidValuesStopNoDirector(t *testing.T) {
	for _, row := range []struct {
		values Values
		want   string
	}{
		{Values{Lease: "2"}, "lease"},
		{Values{Lease: "1ms"}, "lease"},
		{Values{WithoutMajority: "yes"}, "without_majority"},
		{Values{settings: "ranges: [{name: a, addresses: [x]}]"}, "addresses"},
		{Values{settings: "node_selector: a in"}, "node_selector"},
	} {
		r := testPlanner("a b c", "").record
		before := string(marshal(r))
		if err := r.acceptValues(&row.values); err == nil || !strings.Contains(err.Error(), row.want) || string(marshal(r)) != before {
			t.Errorf("%+v: got %v and %s", row.values, err, marshal(r))
		}
	}
}

func TestDirectorFile(t *testing.T) {
	r := testPlanner("a b c.example", "").record
	r.WithoutMajority = "keep"
	file := r.directorFile("c.example", r.launch("c.example").Existing)
	if f, err := spec.Parse(directorPath, file); err != nil || !f.Cluster.Existing || !strings.Contains(string(file), `"keep"`) {
		t.Errorf("%v: %s", err, file)
	}
}

func TestDeclaredTimeout(t *testing.T) {
	for own, want := range map[time.Duration]time.Duration{0: 3 * time.Hour, time.Minute: time.Minute} {
		var s spec.Spec
		s.Timeouts.TCP = own
		ranges := testSite().networks
		if !declareSource(&s, "k8s", ranges, false) || declareSource(&s, "k8s", ranges[:1], true) || s.Timeouts.TCP != want {
			t.Errorf("with %s: got %+v", own, s)
		}
	}
}

func TestImportIgnoresTheListOfADeadNode(t *testing.T) {
	r, err := importRecord(&Secret{UID: "uid", Data: map[string][]byte{clusterKey: []byte("key"), legacyKey: []byte(`{
		"a": {"addresses": ["10.0.0.1"], "voters": ["a", "b"]}, "b": {"addresses": ["10.0.0.2"], "voters": ["b", "c"]},
		"c": {"addresses": ["10.0.0.3"], "voters": ["b", "c"], "added": true}}`)}})
	if err != nil || fmt.Sprintf("%s %s %v %t", r.ID, r.key, r.Voters, r.Priority) != "uid key [b c] true" {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestNodeInAnotherNetworkStaysSpare(t *testing.T) {
	p := testPlanner("b", "")
	p.values.Addresses, p.site.networks = []string{"10.0.0.32/28", "10.9.0.32/28"}, []netip.Prefix{netip.MustParsePrefix("10.9.0.0/24")}
	if err := p.assignAddresses("a"); err == nil || len(p.Members) != 1 {
		t.Errorf("got %v, %v", p.Members, err)
	}
}

func TestSpareRestoresDeletedRecord(t *testing.T) {
	seen := testPlanner("a b c", "").record
	seen.Revision = 7
	stored := seen.restore(newRecord(), "spare")
	if stored.ID != seen.ID || string(stored.key) != string(seen.key) || len(stored.Voters) != 3 {
		t.Fatalf("the spare founds another cluster: %+v", stored)
	}
	stored.Revision++
	later := seen.clone()
	later.Revision, later.Lease = 8, "2s"
	if got := later.restore(stored, "a"); got.Lease != later.Lease {
		t.Errorf("the spare's copy undoes a change: %+v", got)
	}
	if other := testPlanner("d", "").record; seen.restore(other, "spare") != other {
		t.Error("the spare replaces the record of a running cluster")
	}
}
