package doctor

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/host/firewall"
)

func TestOmittedRulesChangeNoFinding(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	f := withService("{name: web, address: 10.0.0.100, port: 80, forwarding: masquerade, real_servers: [10.0.0.11]}")
	omitted, found := 0, 0
	for range 1000 {
		text := "*filter\n:other - [0:0]\n"
		chains := []string{"PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"}
		for _, c := range chains {
			text += ":" + c + pick(" ACCEPT", " ACCEPT", " DROP") + " [0:0]\n"
		}
		for range 8 {
			text += fmt.Sprintf("-A %s %s 10.0.%s -j %s\n", pick(append(chains, "other")...), pick("-s", "-d", "! -s", "! -d"),
				pick("0.100", "0.11", "0.5", "0.6", "0.0/24", "9.0/24", "9.9"), pick("DROP", "DROP", "ACCEPT", "RETURN", "DNAT", "SNAT", "other"))
		}
		f.Firewall = parseIPTables(text, false)
		want, s := f.firewallFindings(), firewall.Ruleset{Traced: f.tracedAddresses()}
		err := s.ReadIPTables(strings.NewReader(text), "iptables", "ip")
		omitted, found = omitted+len(f.Firewall[2].Rules)-len(s.Chains[2].Rules), found+len(want)
		f.Firewall = s.Chains
		if got := f.firewallFindings(); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s\ngot %v, %v\nwant %v", text, got, err, want)
		}
	}
	if omitted < 50 || found < 100 {
		t.Errorf("too few cases: %d omitted rules, %d findings", omitted, found)
	}
}
