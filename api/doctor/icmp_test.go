package doctor

import (
	"fmt"
	"slices"
	"testing"
)

func TestDroppedICMP(t *testing.T) {
	const filter = "*filter\n:INPUT DROP [0:0]\n-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\n-A INPUT -p tcp -j ACCEPT\n" +
		"-A INPUT -p udp -j ACCEPT\n-A INPUT %s -j ACCEPT\nCOMMIT\n"
	for rule, dropped := range map[string]bool{
		"-i lo":                            true,
		"-p icmp -m icmp --icmp-type 8":    true,
		"-p icmp -m icmp --icmp-type 3/3":  true,
		"-p icmp -m icmp ! --icmp-type 3":  true,
		"-p icmp -m state --state NEW":     true,
		"-p icmp":                          false,
		"-p icmp -m icmp --icmp-type 3":    false,
		"-p icmp -m icmp --icmp-type 3/4":  false,
		"-p icmp -m icmp --icmp-type any":  false,
		"-p icmp -m icmp ! --icmp-type 8":  false,
		"-p icmp -m limit --limit 10/sec":  false,
		"-m conntrack --ctstate UNTRACKED": false,
	} {
		f := goodDirector()
		f.Firewall = parseIPTables(notTracked+fmt.Sprintf(filter, rule), false)
		if got := slices.ContainsFunc(Examine(f), func(x Finding) bool { return x.ID == "firewall-icmp" }); got != dropped {
			t.Errorf("%s: reported %v, want %v", rule, got, dropped)
		}
		if outages := f.outagesWith(f.firewallFindings()); len(outages) > 0 {
			t.Errorf("%s changes the verdict: %v", rule, outages)
		}
	}
}

// A rule for a type of ICMP does not hide that the firewall drops other packets.
func TestICMPRulesOfNFTables(t *testing.T) {
	const text = `{"nftables": [{"chain": {"family": "inet", "table": "t", "name": "in", "hook": "input", "prio": 0, "policy": "drop"}},
{"rule": {"family": "inet", "table": "t", "chain": "in", "expr": [{"match": {"op": "==",
  "left": {"payload": {"protocol": "icmp", "field": "type"}}, "right": "destination-unreachable"}}, {"accept": null}]}}]}`
	f := goodDirector()
	f.Firewall = must(parseNFTables([]byte(text)))
	if found := droppedICMP(f); len(found) != 1 || !found[0].vip.Is6() {
		t.Errorf("got %v, want only the IPv6 VIP", found)
	}
	if len(droppedConnections(f)) == 0 {
		t.Error("the closed ports are not reported")
	}
}

func TestAdviceAboutSharedVIP(t *testing.T) {
	f := goodDirector()
	if advice := Advice(f); len(advice) > 0 {
		t.Fatalf("got %v", advice)
	}
	other := f.Director.Spec.Services[0]
	other.Name, other.Pool = "database", "database"
	f.Director.Spec.Services = append(f.Director.Spec.Services, other)
	if advice := Advice(f); len(advice) != 1 || advice[0].ID != "vip-shared" {
		t.Errorf("got %v", advice)
	}
}
