package bypass

import (
	"slices"
	"strings"
	"testing"
)

// input returns the command for a table with rules in its input chain, and other declarations.
func input(rules string, others ...string) string {
	return "nft -f - <<'END'\ntable inet t {\n" + strings.Join(others, "\n") +
		"\nchain c {\ntype filter hook input priority 0\n" + rules + "\n}\n}\nEND\n"
}

func onHook(family, hook, rules string) string {
	return "nft 'table " + family + " t { chain c { type filter hook " + hook + " priority 0; " + rules + "; }; }'"
}

func iptables(rules ...string) string {
	return "iptables-nft " + strings.Join(rules, "; iptables-nft ")
}

const (
	limit     = " limit rate over 20/second drop"
	hashlimit = " -m hashlimit --hashlimit-name x --hashlimit-above 20/s -j DROP"
	perPacket = "a condition on single packets"
)

type ruleCase struct {
	script string
	flow   Flow
	want   string // a part of the obstacle; "" for none
}

func (c ruleCase) check(h *host) {
	h.Helper()
	h.run("nft flush ruleset\n" + c.script)
	h.update()
	if got := h.Obstacle(c.flow); !strings.Contains(got, c.want) || (c.want == "") != (got == "") {
		h.Errorf("%s\n%v: got %q, want %q", c.script, c.flow, got, c.want)
	}
}

func checkAll(t *testing.T, cases []ruleCase) {
	h := newHost(t)
	for _, c := range cases {
		c.check(h)
	}
}

func TestStateBetweenPackets(t *testing.T) {
	checkAll(t, []ruleCase{
		{"", web, ""},
		{input("tcp dport 80" + limit), web, "the rule with handle 2 in chain c of table inet t has a limit"},
		{input("quota over 3 kbytes drop"), quic, "a quota"},
		{input("limit name l log", "limit l { rate 1/second }"), web, "a named limit"},
		{input("tcp dport 80 counter"), web, "only a counter"},
		{input("counter name n", "counter n {}"), web, "only a counter"},
		{input("counter continue"), web, "only a counter"},
		{input("ct count over 9 drop"), web, "the expression connlimit"},
		{input("meter m { ip saddr limit rate 9/second } accept"), web, "a meter"},
		{input("update @s { ip saddr }", "set s { type ipv4_addr; timeout 1m; }"), web, "an update of a set"},
		{input("numgen random mod 2 0 drop"), web, "the expression numgen"},
		{input("ip dscp set cs1"), web, "a change of the packet"},
		{input("meta priority set 1:1"), web, "a change of the packet"},
		{input("ct state established accept\nct state new" + limit), web, "a limit"},

		{input("counter accept"), web, ""},
		{input("counter log"), web, ""},
		{input("limit rate 3/minute log prefix x"), web, ""},
		{input("meta length > 100 log"), web, ""},
		{input("limit rate 3/minute log accept"), web, "a limit"},
		{input("meta nftrace set 1"), web, ""},
		{input("counter meta mark set 3\nmeta mark 4 drop\nct mark set meta mark"), web, ""},
		{input("limit rate 1/second meta mark set 3 log"), web, "a limit"},
	})
}

// A limit counts all packets that reach it, even if a later condition excludes them.
func TestOrderWithinARule(t *testing.T) {
	checkAll(t, []ruleCase{
		{input("limit rate over 9/second tcp dport 22 drop"), web, "a limit"},
		{input("limit rate over 9/second tcp flags syn drop"), web, "a limit"},
		{input("quota over 3 kbytes udp dport 53 drop"), web, "a quota"},
		{input("meta length > 100 tcp dport 22 drop"), web, ""},
		{input("meta length > 100 meta mark set 1 tcp dport 22 drop"), web, perPacket},
		{input("meta length > 100 tcp dport vmap { 22 : continue, 80 : drop } tcp flags syn"), web, perPacket},
		{input("counter tcp dport 22 accept"), web, ""},
		{iptables("-A INPUT -p tcp -m limit --limit 9/s -m tcp --dport 22 -j ACCEPT"), web, "a limit"},
		{iptables("-A INPUT -p tcp --dport 22 -m limit --limit 9/s -j ACCEPT"), web, ""},
	})
}

func TestConditionsThatExcludeAFlow(t *testing.T) {
	h := newHost(t)
	for condition, reached := range map[string][]Flow{
		"tcp dport 22":                  nil,
		"tcp dport != 80":               {many},
		"tcp dport < 80":                nil,
		"tcp dport <= 80":               {web, web6},
		"tcp dport > 8010":              nil,
		"tcp dport >= 8010":             {many},
		"tcp dport 81-8000":             {many},
		"tcp dport != 80-8009":          {many},
		"tcp dport 0-255":               {web, web6},
		"tcp dport { 22, 8005 }":        {many},
		"tcp dport { 1-79, 81-7999 }":   nil,
		"tcp dport { 22, 8010-65535 }":  {many},
		"tcp dport != { 80, 8000-8010}": nil,
		"th dport { 80, 443 }":          {web, web6, quic},
		"tcp sport 53":                  {web, web6, many},
		"tcp sport 53 tcp dport 80":     {web, web6, many}, // nft merges both
		"meta l4proto { udp, icmp }":    {quic},
		"ip protocol udp":               {quic},
		"ip6 nexthdr tcp":               {web6},
		"icmp type echo-request":        nil,
		"ip daddr 10.0.0.5":             nil,
		"ip daddr 10.0.0.0/24":          {web, quic, many},
		"ip daddr 10.0.0.128/25":        nil,
		"ip daddr { 10.0.0.5, 1.2.3.4}": nil,
		"ip6 daddr fd00::/64":           {web6},
		"ip saddr 10.9.9.9":             {web, quic, many},
		"iif lo":                        nil,
		"iifname lo":                    nil,
		"iifname lo0":                   {web, web6, quic, many},
		`iifname "lo*"`:                 {web, web6, quic, many},
		"iifname != lo":                 {web, web6, quic, many},
		"tcp flags syn":                 nil,
		"tcp flags & (syn|ack) == syn":  nil,
		"tcp flags & (fin|rst) != 0":    nil,
		"tcp flags { syn, rst }":        nil,
		"tcp flags == 0":                nil,
		"tcp flags syn,ack":             {web, web6, many},
		"tcp flags & (syn|ack) != syn":  {web, web6, many},
		"ip frag-off & 0x3fff != 0":     nil,
	} {
		h.run("nft flush ruleset\n" + input(condition+limit))
		h.update()
		for _, f := range []Flow{web, web6, quic, many} {
			if got := h.Obstacle(f); (got != "") != slices.Contains(reached, f) {
				t.Errorf("%s: %v: %q", condition, f, got)
			}
		}
	}
}

func TestConditionsOnSinglePackets(t *testing.T) {
	checkAll(t, []ruleCase{
		{input("meta length > 1000 drop"), web, perPacket},
		{input("ip ttl < 5 drop"), web, perPacket},
		{input("ip frag-off & 0x4000 != 0 drop"), web, perPacket},
		{input("tcp flags urg drop"), web, perPacket},
		{input("@th,64,32 0 drop"), quic, perPacket},
		{input("ether saddr 2:0:0:0:0:1 drop"), web, perPacket},
		{input("ip saddr . ip ttl { 1.2.3.4 . 5 } drop"), web, perPacket},
		{input("meta mark set ip ttl map { 1-255 : 2 }"), web, perPacket},
		{input("tcp flags & psh vmap { 0 : accept, psh : drop }"), web, perPacket},

		{input("ip saddr . tcp dport { 1.2.3.4 . 80 } drop"), web, ""},
		{input("tcp flags & (syn|ack) != syn ct state new drop"), web, ""},
		{input("meta mark set ip saddr map { 1.2.3.4 : 2 }"), web, ""},
		{input("fib daddr type local ct status dnat pkttype host iifname eth0 accept"), web, ""},
	})
}

func TestPaths(t *testing.T) {
	const limited = "chain l {" + limit + "; }"
	checkAll(t, []ruleCase{
		{onHook("inet", "prerouting", limit), web, "a limit"},
		{onHook("ip", "output", "counter"), web, "a counter"},
		{onHook("ip6", "postrouting", limit), web6, "a limit"},
		{onHook("netdev", "ingress device lo", "ip daddr 10.0.0.100 tcp dport 80"+limit), web, "table netdev t has a limit"},
		{onHook("netdev", "ingress device lo", "ip daddr 10.0.0.100"+limit), web6, ""},
		{onHook("netdev", "egress device lo", "tcp dport 80"+limit), web, "table netdev t has a limit"},
		{onHook("inet", "forward", limit), web, ""},
		{onHook("ip6", "input", limit), web, ""},
		{input(limit, "flags dormant"), web, ""},

		{input("tcp dport 80 accept\n" + limit), web, ""},
		{input("tcp dport 8000-8009 accept\n" + limit), many, "a limit"},
		{input("ip saddr 10.0.0.0/8 accept\n" + limit), web, "a limit"},
		{input("tcp flags & (syn|ack) != syn accept\nct state new" + limit), web, ""},
		{input("policy drop\nct state new tcp dport 80 accept\nlimit rate 5/second reject\ncounter"), web, ""},
		{input("policy drop\nlimit rate 5/second accept"), web, "a limit"},

		{input("", limited), web, ""},
		{input("jump l", limited), web, "chain l"},
		{input("jump {" + limit + "; }"), web, "a limit"},
		{input("jump { accept; }\n" + limit), web, ""},
		{input("tcp dport 22 jump l", limited), web, ""},
		{input("jump a\n"+limit, "chain a { accept; }"), web, ""},
		{input("jump a\n"+limit, "chain a { tcp dport 80 return; accept; }"), web, "chain c"},
		{input("goto a\n"+limit, "chain a { }"), web, ""},
		{input("policy drop\njump l\naccept", limited), web, "chain l"},
		{input("policy drop\nip saddr 1.2.3.4 goto l\naccept", limited), web, ""},
		{input("limit rate 1/second jump a", "chain a { limit rate 1/hour return; log; }"), web, ""},
		{input("jump a", "chain a { limit rate 1/hour return; drop; }"), web, "chain a"},
		{input("jump a", "chain a { counter; log; }"), web, "chain a"},
		{input("tcp dport vmap { 22 : jump l, 80 : accept }\n"+limit, limited), web, ""},
		{input("tcp dport vmap { 22 : accept, 80 : continue }\n" + limit), web, "a limit"},
		{input("tcp dport vmap { 1-8004 : accept, 8005-9000 : goto l }", limited), many, "chain l"},
		{input("ip saddr vmap @m", limited, "map m { type ipv4_addr : verdict; elements = { 1.2.3.4 : jump l } }"), web, "chain l"},
		{input("ip saddr vmap @m", limited, "map m { type ipv4_addr : verdict; elements = { 1.2.3.4 : drop } }"), web, ""},
		{input("tcp dport vmap { 22 : accept, * : jump l }", limited), web, "chain l"},
	})
}

// A chain that drops the packets of some clients is more than a log, so a limit on the way to that rule decides.
func TestLimitsBeforeBans(t *testing.T) {
	checkAll(t, []ruleCase{
		{input("limit rate over 9/second jump a", "chain a { ip saddr != 10.0.0.0/8 drop; }"), web, "chain c of table inet t has a limit"},
		{input("meta length > 100 jump a", "chain a { jump b; }", "chain b { iifname eth0 log drop; }"), web, perPacket},
		{input("limit rate over 9/second jump a", "chain a { meta mark set 1 icmp type echo-request drop; }"), web, "a limit"},
		{input("limit rate 9/second return\nct state new drop"), web, "a limit"},
		{input("limit rate over 9/second jump a", "map m { type ipv4_addr : verdict; }", "chain a { ip saddr vmap @m; }"), web, "a limit"},
		{iptables("-N flood", "-A flood -m limit --limit 9/s -j RETURN", "-A flood -i eth0 -j DROP", "-A INPUT -j flood"), web,
			"rule 1 of chain flood"},

		{input("limit rate over 9/second jump a", "chain a { icmp type echo-request drop; log; }"), web, ""},
		{input("jump a\nlimit rate 9/second log", "chain a { ip saddr 192.0.2.1 drop; }"), web, ""},
	})
}

func TestSets(t *testing.T) {
	const inElements = "a limit in the elements of the set s"
	checkAll(t, []ruleCase{
		{input("ip saddr @s drop", "set s { type ipv4_addr; counter; elements = { 1.2.3.4 } }"), web, ""},
		{input("ip saddr @s", "set s { type ipv4_addr; counter; }"), web, "only a counter"},
		{input("ip saddr @s drop", "set s { type ipv4_addr; limit rate over 9/second; }"), web, inElements},
		{input("ip saddr @s tcp dport 22 drop", "set s { type ipv4_addr; limit rate over 9/second; }"), web, inElements},
		{input("tcp dport { 22, 80 limit rate over 9/second } drop"), web, "a limit in the elements"},
		{input("tcp dport { 22, 23 limit rate over 9/second } drop"), web, ""},
		{input("tcp dport 22 add @s { ip saddr limit rate over 9/second }\nip saddr @s drop", "set s { type ipv4_addr; flags dynamic; }"),
			web, inElements},
		{input("tcp dport 22 add @s { ip saddr }\nip saddr @s drop", "set s { type ipv4_addr; flags dynamic; }"), web, ""},
		{input("tcp dport @s"+limit, "set s { type inet_service; elements = { 22 } }"), web, ""},
		{input("tcp dport @s"+limit, "set s { type inet_service; flags timeout; elements = { 22 } }"), web, "a limit"},
		{input("ip daddr @s accept\n"+limit, "set s { type ipv4_addr; elements = { 10.0.0.100 } }"), web, "a limit"},
	})
}

func TestIPTables(t *testing.T) {
	checkAll(t, []ruleCase{
		{iptables("-A INPUT -s 1.2.3.4 -j DROP", "-A INPUT -p tcp --dport 80"+hashlimit), web,
			"rule 2 of chain INPUT in table filter of iptables has the match hashlimit"},
		{iptables("-A INPUT" + hashlimit), web6, ""},
		{"ip6tables-nft -t mangle -A PREROUTING -m quota --quota 9 -j ACCEPT", web6, "table mangle of ip6tables has the match quota"},
		{iptables("-A OUTPUT -d 10.0.0.100"), web, "only a counter"},
		{iptables("-A INPUT -m length --length 9:99 -j DROP"), web, perPacket},
		{iptables("-A INPUT -m conntrack --ctexpire 9:99 -j DROP"), web, "the match conntrack"},
		{iptables("-A INPUT -m statistic --mode nth --every 2 --packet 0 -j DROP"), web, "the match statistic"},
		{iptables("-t mangle -A OUTPUT -j DSCP --set-dscp 1"), web, "the target DSCP"},
		{iptables("-A INPUT -p tcp --dport 80 -m conntrack --ctstate NEW -m recent --set"), web, "the match recent"},
		{iptables("-A INPUT -p tcp --tcp-flags URG URG -j DROP"), web, perPacket},
		{iptables("-A INPUT -p tcp --tcp-option 8 -j DROP"), web, perPacket},
		{iptables("-A INPUT -p udp -m policy --dir in --pol none -j DROP"), quic, perPacket},

		{iptables("-A INPUT -p udp -m policy --dir in --pol ipsec -m udp --dport 4789 -j ACCEPT"), quic, ""},
		{iptables("-A INPUT -p tcp --syn" + hashlimit), web, ""},
		{iptables("-A INPUT -p tcp ! --syn" + hashlimit), web, "hashlimit"},
		{iptables("-A INPUT -p tcp ! --syn -j ACCEPT", "-A INPUT"+hashlimit), web, ""},
		{iptables("-A INPUT -p tcp --tcp-flags ALL NONE -j DROP", "-A INPUT -f -j DROP"), web, ""},
		{iptables("-A INPUT -p tcp ! --dport 80" + hashlimit), web, ""},
		{iptables("-A INPUT -p udp --dport 400:500" + hashlimit), quic, "hashlimit"},
		{iptables("-A INPUT -p udp --dport 53" + hashlimit), quic, ""},
		{iptables("-A INPUT -p tcp --sport 53 -j ACCEPT", "-A INPUT"+hashlimit), web, "hashlimit"},
		{iptables("-A INPUT -p tcp -m multiport --dports 9000,22,81:7999" + hashlimit), many, ""},
		{iptables("-A INPUT -p tcp -m multiport --dports 9000,22,81:8000" + hashlimit), many, "hashlimit"},
		{iptables("-A INPUT -p tcp -m multiport ! --dports 22,80" + hashlimit), web, ""},
		{iptables("-A INPUT -p tcp -m multiport --ports 22" + hashlimit), web, "hashlimit"},
		{iptables("-A INPUT -i lo" + hashlimit), web, ""},
		{iptables("-A INPUT -m comment --comment x -j ACCEPT", "-A INPUT"+hashlimit), web, ""},
		{iptables("-t raw -A PREROUTING -d 10.0.0.100 -j CT --notrack"), web, ""},
	})
}

// These have the kinds of rules that the default configurations of ufw, firewalld, Docker and kube-proxy put on the path of a service.
func TestCommonFirewalls(t *testing.T) {
	const rare = " -m limit --limit 3/min"
	ufw := iptables("-P INPUT DROP", "-N denied", "-N foreign", "-N limited",
		"-A denied -m conntrack --ctstate INVALID"+rare+" -j RETURN", "-A denied"+rare+" -j LOG",
		"-A foreign -m addrtype --dst-type LOCAL -j RETURN", "-A foreign"+rare+" -j denied", "-A foreign -j DROP",
		"-A limited"+rare+" -j LOG", "-A limited -j REJECT",
		"-A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT", "-A INPUT -m conntrack --ctstate INVALID -j denied",
		"-A INPUT -m conntrack --ctstate INVALID -j DROP", "-A INPUT -j foreign",
		"-A INPUT -p tcp --dport 22 -m conntrack --ctstate NEW -m recent --set",
		"-A INPUT -p tcp --dport 22 -m conntrack --ctstate NEW -m recent --update --seconds 30 --hitcount 6 -j limited",
		"-A INPUT -p tcp --dport 80 -j ACCEPT", "-A INPUT"+rare+" -j LOG")
	firewalld := input("ct state { established, related } accept\nct status dnat accept\niifname lo accept\nct state invalid drop\n"+
		"iifname vmap { eth0 : goto public }\nreject with icmpx admin-prohibited",
		"chain public { tcp dport 80 ct state { new, untracked } accept; meta l4proto { icmp, ipv6-icmp } accept; reject; }",
		"chain early { type filter hook prerouting priority 10; meta nfproto ipv6 fib saddr . mark . iif oif missing drop; }")
	docker := iptables("-P FORWARD DROP", "-t nat -N containers", "-t nat -A PREROUTING -m addrtype --dst-type LOCAL -j containers",
		"-t nat -A OUTPUT ! -d 127.0.0.0/8 -m addrtype --dst-type LOCAL -j containers", "-t nat -A containers -i docker0 -j RETURN",
		"-t nat -A containers ! -i docker0 -p tcp --dport 8005 -j DNAT --to-destination 172.17.0.2:80",
		"-t nat -A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE", "-t raw -A PREROUTING -d 172.17.0.2 ! -i docker0 -j DROP")
	kubeProxy := iptables("-t nat -N ports", "-t nat -N pods", "-t nat -A PREROUTING -d 10.96.0.5 -p tcp --dport 80 -j pods",
		"-t nat -A PREROUTING -m addrtype --dst-type LOCAL -j ports", "-t nat -A ports -p tcp --dport 30080 -j pods",
		"-t nat -A pods -p tcp -m statistic --mode random --probability 0.5 -j DNAT --to-destination 10.244.0.5:80",
		"-t nat -A POSTROUTING -m mark ! --mark 0x4000/0x4000 -j RETURN", "-t nat -A POSTROUTING -j MARK --xor-mark 0x4000",
		"-t nat -A POSTROUTING -j MASQUERADE")
	checkAll(t, []ruleCase{{ufw, web, ""}, {firewalld, web, ""}, {firewalld, web6, ""}, {docker, web, ""}, {docker, many, ""},
		{kubeProxy, web, ""}})
}
