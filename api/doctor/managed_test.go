package doctor

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/host/firewall"
)

// If a firewall manager generates the rules, the command to fix them is that of the manager.
func TestCommandsOfFirewalls(t *testing.T) {
	const firewalld = `{"nftables": [
{"chain": {"family": "inet", "table": "firewalld", "name": "filter_INPUT", "hook": "input", "prio": 10, "policy": "accept"}},
{"chain": {"family": "inet", "table": "firewalld", "name": "filter_IN_public"}},
{"rule": {"family": "inet", "table": "firewalld", "chain": "filter_INPUT", "expr": [{"match": {"op": "in", "left": {"ct": {"key": "state"}}, "right": {"set": ["established", "related"]}}}, {"accept": null}]}},
{"rule": {"family": "inet", "table": "firewalld", "chain": "filter_INPUT", "expr": [{"match": {"op": "==", "left": {"meta": {"key": "iifname"}}, "right": "lo"}}, {"accept": null}]}},
{"rule": {"family": "inet", "table": "firewalld", "chain": "filter_INPUT", "expr": [{"jump": {"target": "filter_IN_public"}}]}},
{"rule": {"family": "inet", "table": "firewalld", "chain": "filter_INPUT", "expr": [{"match": {"op": "in", "left": {"ct": {"key": "state"}}, "right": "invalid"}}, {"drop": null}]}},
{"rule": {"family": "inet", "table": "firewalld", "chain": "filter_INPUT", "expr": [{"reject": {"type": "icmpx", "expr": "admin-prohibited"}}]}},
{"rule": {"family": "inet", "table": "firewalld", "chain": "filter_IN_public", "expr": [
  {"match": {"op": "==", "left": {"meta": {"key": "l4proto"}}, "right": {"set": ["icmp", "ipv6-icmp"]}}}, {"accept": null}]}},
{"rule": {"family": "inet", "table": "firewalld", "chain": "filter_IN_public", "expr": [{"match": {"op": "==", "left": {"payload": {"protocol": "tcp", "field": "dport"}}, "right": 80}}, {"accept": null}]}}]}`
	for name, x := range map[string]struct {
		chains []firewall.Chain
		want   []string
	}{
		"ufw": {parseIPTables(ufw, false), []string{
			"firewall-port: ufw allow proto tcp from 10.0.0.6 to any port 7946; ufw allow proto tcp from 10.0.0.11 to any port 7946",
			"firewall-port: ufw allow proto udp from 10.0.0.6 to any port 7946; ufw allow proto udp from 10.0.0.11 to any port 7946",
			"firewall-port: ufw allow in proto udp to 224.0.0.81 port 8848",
			"firewall-invalid: iptables -t raw -I PREROUTING -d 10.0.0.100 -j CT --notrack  # and in /etc/ufw/before.rules: docs/networks.md#ufw",
		}},
		"firewalld": {must(parseNFTables([]byte(firewalld))), []string{
			"firewall-port: firewall-cmd --permanent --add-port=7946/tcp && firewall-cmd --reload",
			"firewall-port: firewall-cmd --permanent --add-port=7946/udp && firewall-cmd --reload",
			"firewall-port: firewall-cmd --permanent --add-port=8848/udp && firewall-cmd --reload",
		}},
		"nftables": {must(parseNFTables([]byte(nft))), []string{
			"firewall-port: nft insert rule inet filter input ip saddr '{ 10.0.0.6 }' udp dport 8848 accept",
			"firewall-invalid: nft 'table inet drover { chain prerouting { type filter hook prerouting priority raw; ip daddr 10.0.0.100 notrack; }; }'",
			"firewall-invalid: nft 'table inet drover { chain prerouting { type filter hook prerouting priority raw; ip6 daddr fd00::100 notrack; }; }'",
			"firewall-icmp: nft insert rule inet filter input icmp type destination-unreachable accept",
			"firewall-icmp: nft insert rule inet filter input icmpv6 type packet-too-big accept",
		}},
	} {
		f := goodDirector()
		f.Firewall = x.chains
		var got []string
		for _, y := range Examine(f) {
			got = append(got, y.ID+": "+y.Command)
		}
		if strings.Join(got, "\n") != strings.Join(x.want, "\n") {
			t.Errorf("%s:\n%s\nwant:\n%s", name, strings.Join(got, "\n"), strings.Join(x.want, "\n"))
		}
	}
}
