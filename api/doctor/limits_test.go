package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestFixesOfLimits(t *testing.T) {
	const limit = " -m conntrack --ctstate NEW -m hashlimit --hashlimit-above 9/sec -j DROP\n"
	const input = "*filter\n:INPUT ACCEPT\n-A INPUT -i lo -j ACCEPT\n-A INPUT" + limit
	const ufw = "*filter\n:INPUT ACCEPT\n:ufw-user-input -\n-A INPUT -j ufw-user-input\n-A ufw-user-input" + limit
	for _, x := range []struct{ keys, rules, want string }{
		{"port: 80", input, "iptables -t filter -I INPUT 2 -d 10.0.0.100 -p tcp --dport 80 ! --syn -j ACCEPT"},
		{"port: [8000-8010]", input, "iptables -t filter -I INPUT 2 -d 10.0.0.100 -p tcp --dport 8000:8010 ! --syn -j ACCEPT"},
		{"port: 443, protocol: udp", input, "iptables -t filter -S INPUT  " +
			"# exclude UDP port 443 of 10.0.0.100 from the limit: docs/networks.md#limits-on-new-connections"},
		{"port: 53, protocol: udp, one_packet: true", input, ""},
		{"port: 80", ufw, "iptables -I ufw-before-input -d 10.0.0.100 -p tcp --dport 80 ! --syn -j ACCEPT  " +
			"# and in /etc/ufw/before.rules: docs/networks.md#limits-on-new-connections"},
		{"port: 80", strings.ReplaceAll(ufw, "ufw-", "ufw6-"), "iptables -I ufw6-before-input -d 10.0.0.100 -p tcp --dport 80 " +
			"! --syn -j ACCEPT  # and in /etc/ufw/before6.rules: docs/networks.md#limits-on-new-connections"},
		{"port: 80", strings.ReplaceAll(ufw, "ufw-user-input", "IN_public_allow"), "firewall-cmd --list-rich-rules  " +
			"# replace the one with the limit by one without: docs/networks.md#limits-on-new-connections"},
	} {
		f := withService("{name: web, address: 10.0.0.100, real_servers: [10.0.0.11], " + x.keys + "}")
		rules(x.rules)(f)
		got := ""
		for _, found := range limitedPackets(f) {
			got += found.Command
		}
		if got != x.want {
			t.Errorf("%s: %q, want %q", x.keys, got, x.want)
		}
		f.Settings[ipvsConntrack] = "1"
		if found := limitedPackets(f); len(found) > 0 {
			t.Errorf("%s: with tracked connections: %v", x.keys, found)
		}
	}
}

func TestServicesThatSuitTheShortcut(t *testing.T) {
	for keys, want := range map[string][]uint16{
		"port: 80, real_servers: [10.0.0.11]":                         {80},
		"port: [80, 443], real_servers: [10.0.0.11]":                  {80, 443},
		"port: 80, real_servers: [10.0.0.11], protocol: udp":          nil,
		"port: 80, real_servers: [10.0.0.11], forwarding: masquerade": nil,
	} {
		var got []uint16
		for _, flow := range shortcutFlows(&withService("{address: 10.0.0.100, " + keys + "}").Director.Spec) {
			got = append(got, flow.FirstPort)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: ports %v, want %v", keys, got, want)
		}
	}
}

func TestOnlyAnUnsetShortcutIsSuggested(t *testing.T) {
	for key, want := range map[string]bool{"": true, ", shortcut: false": false, ", shortcut: true": false, ", shortcut: always": false} {
		f := Facts{Director: must(spec.Parse("director.yaml", []byte("director: {interface: eth0"+key+"}\nvips: []\nservices: []")))}
		if f.lacksShortcut() != want {
			t.Errorf("%q: want %t", key, want)
		}
		f.reported = []Role{RealServer}
		if f.lacksShortcut() {
			t.Errorf("%q: suggested for another role", key)
		}
	}
}
