package firewall

import (
	"bytes"
	_ "embed"
	"net/netip"
	"strings"
	"testing"
)

// The default rules of ufw with port 80 open, without those that only write to the log.
//
//go:embed testdata/ufw.rules
var ufw string

//go:embed testdata/notrack.rules
var notTracked string

// The output of nft for a table with a verdict map, a set, a range and a network.
//
//go:embed testdata/nftables.json
var nft string

//go:embed testdata/named_set.json
var namedSet string

func TestFirewall(t *testing.T) {
	nftChains := func(text string) []Chain {
		chains, err := parseNFTables([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return chains
	}
	chains := map[string][]Chain{
		"ufw":              parseIPTables(ufw),
		"ufw, no raw":      parseIPTables(notTracked + ufw),
		"nft":              nftChains(nft),
		"named set":        nftChains(namedSet),
		"nobody":           nil,
		"a limit":          parseIPTables("*filter\n:INPUT ACCEPT\n:a -\n-A INPUT -j a\n-A a -m limit -j RETURN\n-A a -j DROP\n"),
		"a friend's limit": parseIPTables("*filter\n:INPUT DROP\n-A INPUT -s 192.0.2.1 -m limit -j RETURN\n-A INPUT -j ACCEPT\n"),
		"a loop of jumps":  parseIPTables("*filter\n:INPUT DROP [0:0]\n:a - [0:0]\n-A INPUT -j a\n-A a -j a\n-A a -j a\n"),
	}
	for _, x := range []struct {
		firewall, protocol, from, to string
		port                         uint16
		state                        string
		dropped                      bool
	}{
		{"ufw", "tcp", "", "10.0.0.100", 80, "new", false},
		{"ufw", "tcp", "", "10.0.0.100", 80, "invalid", true},
		{"ufw, no raw", "tcp", "", "10.0.0.100", 80, "invalid", false},
		{"ufw, no raw", "tcp", "", "10.0.0.5", 80, "invalid", true},
		{"ufw", "tcp", "", "10.0.0.100", 443, "new", true},
		{"ufw", "udp", "10.0.0.6", "224.0.0.81", 8848, "new", true},
		{"ufw", "udp", "10.0.0.6", "224.0.0.251", 5353, "new", false},
		{"nft", "tcp", "", "10.0.0.100", 80, "new", false},
		{"nft", "tcp", "", "fd00::100", 8050, "new", false},
		{"nft", "tcp", "", "10.0.0.100", 8101, "new", true},
		{"nft", "udp", "", "10.0.0.100", 80, "new", true},
		{"nft", "tcp", "", "10.0.0.100", 80, "invalid", true},
		{"nft", "udp", "10.0.0.6", "10.0.0.5", 7946, "new", false},
		{"nft", "udp", "10.0.1.6", "10.0.0.5", 7946, "new", true},
		{"nft", "tcp", "fd00::6", "fd00::5", 7946, "new", true},
		{"named set", "tcp", "10.0.0.6", "10.0.0.5", 80, "new", false}, // its members are unknown
		{"a limit", "tcp", "", "10.0.0.100", 80, "new", false},
		{"a friend's limit", "tcp", "", "10.0.0.100", 80, "new", false},
		{"nobody", "tcp", "", "10.0.0.100", 80, "new", false},
		{"a loop of jumps", "tcp", "", "10.0.0.100", 80, "new", false},
	} {
		p := Packet{Link: "eth0", Protocol: x.protocol, To: netip.MustParseAddr(x.to), Port: x.port, State: x.state}
		if x.from != "" {
			p.From = netip.MustParseAddr(x.from)
		}
		if got := DroppingChain(chains[x.firewall], p) != nil; got != x.dropped {
			t.Errorf("%s: %+v: dropped %t, want %t", x.firewall, p, got, x.dropped)
		}
	}
}

// The output of a firewall's program cannot cause a crash, whatever it contains.
func FuzzFirewall(f *testing.F) {
	const incomplete = "*filter\n:INPUT ACCEPT\n-A INPUT -m\n-A INPUT ! -p\n-A INPUT -j\n-A INPUT --dport 1:\n"
	for _, text := range []string{ufw, notTracked, nft, incomplete} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p := Packet{Link: "eth0", Protocol: "tcp", To: netip.MustParseAddr("10.0.0.100"), Port: 80, State: "new"}
		DroppingChain(parseIPTables(text), p)
		if chains, err := parseNFTables([]byte(text)); err == nil {
			DroppingChain(chains, p)
		}
	})
}

func parseIPTables(text string) []Chain {
	var s Ruleset
	_ = s.ReadIPTables(strings.NewReader(text), "iptables", "ip") // only fails for very long lines
	return s.Chains
}

func parseNFTables(text []byte) ([]Chain, error) {
	var s Ruleset
	err := s.ReadNFTables(bytes.NewReader(text))
	return s.Chains, err
}
