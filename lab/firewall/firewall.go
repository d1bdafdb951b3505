// Package firewall installs the default rules of common firewalls, to test programs that run behind them. The rules are for the legacy
// variant of iptables, because not every kernel in a lab has nftables, and they omit logging.
package firewall

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// rules has the rules of a firewall. INPUT consists of the fixed first part, the rules that an operator has added, and the fixed last part.
// The order within each part is that of the firewall's own chains.
type rules struct {
	mangle6     string // in the table mangle, for IPv6
	input       string
	input4      string // last part, for IPv4
	open        string // rule for each open protocol and port
	end, policy string
}

var known = map[string]rules{
	// before.rules, before6.rules and the default policy of ufw 0.36.
	"ufw": {
		policy: "DROP",
		input: `-A INPUT -i lo -j ACCEPT
-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A INPUT -m conntrack --ctstate INVALID -j DROP
-A INPUT -p ICMP -j ACCEPT
`,
		input4: "-A INPUT -m addrtype --dst-type UNICAST -j DROP\n",
		open:   "-A INPUT -p PROTOCOL --dport PORT -j ACCEPT\n",
	},
	// The zone public of firewalld 1.3 with its backend iptables, and IPv6_rpfilter=yes.
	"firewalld": {
		policy: "ACCEPT",
		mangle6: `-A PREROUTING -p ipv6-icmp --icmpv6-type router-advertisement -j ACCEPT
-A PREROUTING -p ipv6-icmp --icmpv6-type neighbour-solicitation -j ACCEPT
-A PREROUTING -m rpfilter --invert --validmark -j DROP
`,
		input: `-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT
-A INPUT -i lo -j ACCEPT
-A INPUT -p ICMP -j ACCEPT
`,
		open: "-A INPUT -p PROTOCOL --dport PORT -m conntrack --ctstate NEW,UNTRACKED -j ACCEPT\n",
		end: `-A INPUT -m conntrack --ctstate INVALID -j DROP
-A INPUT -j REJECT
`,
	},
	"none": {policy: "ACCEPT"},
}

// Names returns the supported firewalls; none removes all rules.
func Names() []string { return []string{"none", "ufw", "firewalld"} }

// loadTimeout is the timeout of a command.
const loadTimeout = 30 * time.Second

var modules = []string{"iptable_filter", "iptable_mangle", "iptable_raw", "ip6table_filter", "ip6table_mangle", "ip6table_raw", "xt_conntrack", "xt_addrtype", "xt_CT", "ip6t_rpfilter", "ipt_REJECT", "ip6t_REJECT"}

// Load replaces all rules in the network namespace of the calling thread with those of a firewall in which VRRP and the given TCP and UDP
// ports are open. Packets to the VIPs are not tracked, as docs/networks.md#firewalls recommends for directors.
func Load(ctx context.Context, name string, vips []netip.Addr, ports []uint16) error {
	r, ok := known[name]
	if !ok {
		return fmt.Errorf("firewall %q is not one of: %s", name, strings.Join(Names(), ", "))
	}
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	_ = exec.CommandContext(ctx, "modprobe", append([]string{"-a"}, modules...)...).Run() // missing modules cause an error below
	for _, f := range []struct {
		command string
		is6     bool
	}{{"iptables-legacy-restore", false}, {"ip6tables-legacy-restore", true}} {
		c := exec.CommandContext(ctx, f.command)
		c.Stdin = strings.NewReader(r.text(f.is6, slices.DeleteFunc(slices.Clone(vips), func(a netip.Addr) bool { return a.Is6() != f.is6 }), ports))
		if out, err := c.CombinedOutput(); err != nil {
			return fmt.Errorf("failed to load the rules of firewall %s: %s (Debian's package iptables): %w: %s", name, f.command, err, out)
		}
	}
	return nil
}

// text returns the input for iptables-restore.
func (r *rules) text(is6 bool, vips []netip.Addr, ports []uint16) string {
	icmp, mangle, input := "icmp", "", r.input+r.input4
	if is6 {
		icmp, mangle, input = "ipv6-icmp", r.mangle6, r.input
	}
	var b strings.Builder
	b.WriteString("*raw\n")
	for _, v := range vips {
		fmt.Fprintf(&b, "-A PREROUTING -d %s -j CT --notrack\n", v)
	}
	fmt.Fprintf(&b, "COMMIT\n*mangle\n%sCOMMIT\n*filter\n:INPUT %s\n%s", mangle, r.policy, strings.ReplaceAll(input, "ICMP", icmp))
	for _, p := range ports {
		for _, protocol := range []string{"tcp", "udp"} {
			b.WriteString(strings.NewReplacer("PROTOCOL", protocol, "PORT", fmt.Sprint(p)).Replace(r.open))
		}
	}
	b.WriteString("-A INPUT -p 112 -j ACCEPT\n") // VRRP: required by keepalived
	b.WriteString(r.end + "COMMIT\n")
	return b.String()
}
