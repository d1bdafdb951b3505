package doctor

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/internal/host/firewall"
)

func TestSourceNAT(t *testing.T) {
	const (
		nat     = "*nat\n:POSTROUTING ACCEPT [0:0]\n-A POSTROUTING "
		byVIP   = nat + "-m conntrack --ctorigdst 10.0.0.100 -j MASQUERADE\n"
		raw     = "*raw\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -d 10.0.0.100/32 -j CT --notrack\n"
		invalid = "*filter\n:INPUT ACCEPT [0:0]\n:FORWARD ACCEPT [0:0]\n" +
			"-A INPUT -m conntrack --ctstate INVALID -j DROP\n-A FORWARD -m conntrack --ctstate INVALID -j DROP\n"
		nft = `{"nftables": [{"chain": {"family": "inet", "table": "t", "name": "c", "hook": "postrouting", "prio": 100, "policy": "accept"}},
			{"rule": {"family": "inet", "table": "t", "chain": "c", "expr": [
			{"match": {"op": "==", "left": {"ct": {"key": "ip daddr", "dir": "original"}}, "right": "10.0.0.100"}}, {"masquerade": null}]}}]}`
	)
	for _, tc := range []struct {
		name      string
		chains    []firewall.Chain
		conntrack string
		want      []string
	}{
		{"complete", parseIPTables(byVIP, false), "1", nil},
		{"behind a firewall", parseIPTables(byVIP+invalid, false), "1", nil},
		{"without the setting", parseIPTables(byVIP, false), "0", []string{"source-nat"}},
		{"with notrack", parseIPTables(byVIP+raw, false), "1", []string{"source-nat"}},
		{"module ipvs", parseIPTables(nat+"-m ipvs --vaddr 10.0.0.100 --vmethod MASQ -j SNAT --to-source 10.0.0.5\n", false), "0",
			[]string{"source-nat"}},
		{"nftables", must(parseNFTables([]byte(nft))), "0", []string{"source-nat"}},
		{"by destination", parseIPTables(nat+"-d 198.51.100.0/24 -j MASQUERADE\n", false), "1", nil},
		{"another VIP", parseIPTables(nat+"-m conntrack --ctorigdst 10.0.0.101 -j MASQUERADE\n", false), "1", []string{"nat-gateway"}},
		{"containers", parseIPTables(nat+"-s 172.17.0.0/16 ! -o docker0 -j MASQUERADE\n", false), "1", []string{"nat-gateway"}},
	} {
		f := goodNAT()
		f.Firewall, f.Settings[ipvsConntrack] = tc.chains, tc.conntrack
		server := f.Director.Spec.Services[0].RealServers[0]
		f.Problems = []directorstatus.Problem{{Code: directorstatus.NoReplies, Service: "web", Server: server.Name}}
		var got []string
		for _, k := range kinds {
			if len(k.look(f)) > 0 {
				got = append(got, k.ID)
			}
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
		if f.translatesFor(netip.MustParseAddr("10.0.0.101")) {
			t.Errorf("%s: applies to another VIP", tc.name)
		}
	}
}
