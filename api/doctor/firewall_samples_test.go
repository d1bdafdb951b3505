package doctor

import (
	"bytes"
	"net/netip"
	"os"
	"strings"

	"github.com/drover-lb/drover/internal/host/firewall"
)

var (
	ufw        = firewallSample("ufw.rules")
	notTracked = firewallSample("notrack.rules")
	nft        = firewallSample("nftables.json")
)

func firewallSample(name string) string {
	return string(must(os.ReadFile("../../internal/host/firewall/testdata/" + name)))
}

func parseIPTables(text string, is6 bool) []firewall.Chain {
	var s firewall.Ruleset
	family := map[bool]string{false: "ip", true: "ip6"}[is6]
	_ = s.ReadIPTables(strings.NewReader(text), family+"tables", family) // only fails for very long lines
	return s.Chains
}

func parseNFTables(text []byte) ([]firewall.Chain, error) {
	var s firewall.Ruleset
	err := s.ReadNFTables(bytes.NewReader(text))
	return s.Chains, err
}

// prefixes parses networks, separated by commas.
func prefixes(list string) (out []netip.Prefix) {
	for s := range strings.SplitSeq(list, ",") {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}
