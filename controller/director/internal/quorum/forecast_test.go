package quorum

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
)

func TestForecast(t *testing.T) {
	type (
		quorums  = map[string]gossip.Quorum
		gateways = map[string]gossip.Gateways
	)
	vip := netip.MustParseAddr("192.0.2.1")
	ignored := gossip.Quorum{Missing: map[string]string{"w1": election.OtherConfig.String()}}
	silent := gossip.Quorum{Missing: map[string]string{"w1": election.NoResponse}}
	for _, test := range []struct {
		name, voters, down string
		quorums            quorums
		gateways           gateways
		hosts, cause       string
	}{
		{name: "healthy", voters: "d1,d2,w1"},
		{"ignored vote", "d1,d2,w1", "", quorums{"d1": ignored, "d2": ignored}, nil, "d1 d2", "ignores the vote of w1"},
		{"a vote to spare", "d1,d2,w1,w2,w3", "", quorums{"d1": ignored, "d2": ignored}, nil, "", ""},
		{"none to spare", "d1,d2,w1,w2,w3", "w3", quorums{"d1": ignored, "d2": ignored}, nil, "d1 d2 w2", "w1"},
		{"blocked at the standby", "d1,d2,w1", "", quorums{"d2": silent}, nil, "d1", "w1 does not respond"},
		{"blocked at the holder", "d1,d2,w1", "", quorums{"d1": silent}, nil, "d2", "w1 does not respond"},
		{"dead voter", "d1,d2,w1", "w1", quorums{"d1": silent, "d2": silent}, nil, "", ""},
		{"outdated standby", "d1,d2,w1", "", quorums{"d2": {Outdated: true}}, nil, "d1", "would reject d2"},
		{"another standby", "d1,d2,d3", "", quorums{"d2": {Outdated: true}}, nil, "", ""},
		{"two voters", "d1,d2", "", quorums{"d2": {Outdated: true}}, nil, "", ""},
		{"behind the VIP", "d1,d2,w1", "", nil, gateways{"w1": {"d1": vip, "d2": vip}}, "d1", "w1 to d2 is the VIP 192.0.2.1"},
		{"standby behind the VIP", "d1,d2,w1", "", nil, gateways{"d2": {"w1": vip}}, "d1", "d2 to w1"},
		{"behind a router", "d1,d2,w1", "", nil, gateways{"w1": {"d2": vip.Next()}}, "", ""},
	} {
		f := forecast{holder: "d1", voters: election.VoterList{Old: test.voters, New: test.voters}, quorums: test.quorums,
			gateways: test.gateways, alive: func(name string) bool { return name != test.down }, held: func(a netip.Addr) bool { return a == vip }}
		f.directors = slices.DeleteFunc(f.voters.Names(), func(name string) bool { return name[0] != 'd' })
		if want := test.gateways == nil && strings.Contains(test.hosts, "d1"); f.lacksSuccessor() != want {
			t.Errorf("%s: a restart of the holder costs the lease: %t, want %t", test.name, !want, want)
		}
		var hosts []string
		for _, p := range f.problems() {
			hosts = append(hosts, p.Node)
			if !strings.Contains(p.Cause, test.cause) {
				t.Errorf("%s: the cause is %q, want %q", test.name, p.Cause, test.cause)
			}
		}
		if got := strings.Join(hosts, " "); got != test.hosts {
			t.Errorf("%s: the service depends on %q, want %q", test.name, got, test.hosts)
		}
	}
}
