package keepalived

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// generator writes configurations for the host lb1, which has eth0 and eth1. Half of them have the damage that editing leaves behind.
type generator struct {
	*rand.Rand
	files map[string]string // included ones, by name; those that end with .x are executable
}

// generate returns the files of a seed. The main one is keepalived.conf.
func generate(seed uint64) map[string]string {
	g := generator{rand.New(rand.NewPCG(seed, 0)), map[string]string{}}
	blocks := []string{g.globals(), g.script("a"), g.script(g.pick("a", "b", "b")), g.group(), g.syncGroup()}
	for i := range 1 + g.IntN(2) {
		blocks = append(blocks, g.instance(i), g.virtualServer(i), g.maybe(3, g.virtualServer(i+2)))
	}
	if g.IntN(3) == 0 {
		g.Shuffle(len(blocks), func(i, j int) { blocks[i], blocks[j] = blocks[j], blocks[i] })
	}
	lines := strings.Split("$W=3\n@lb1 $P=120\n@lb2 $P=90\n$LIMITS= \\\nuthreshold 50 \\\nlthreshold ${W}0\n"+strings.Join(blocks, ""),
		"\n")
	for range g.IntN(2) * (1 + g.IntN(3)) {
		lines = g.damage(lines)
	}
	g.files["keepalived.conf"] = g.maybe(40, "\ufeff") + strings.Join(lines, g.pick("\n", "\n", "\n", "\r\n"))
	return g.files
}

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// maybe returns a text once in n calls.
func (g generator) maybe(n int, text string) string {
	if g.IntN(n) == 0 {
		return text
	}
	return ""
}

// line returns a directive with one of the values, or nothing in one of three calls.
func (g generator) line(keyword string, values ...string) string {
	if g.IntN(3) == 0 {
		return ""
	}
	return keyword + " " + g.pick(values...) + g.maybe(10, " # a { remark") + "\n"
}

// block returns a block in one of the usual styles. Its parts are sometimes in another order.
func (g generator) block(head string, parts ...string) string {
	if g.IntN(4) == 0 {
		g.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	}
	return head + g.pick(" {\n", " {\n", " {\n", "\n{\n", "{\n", "\t{ ! remark\n") + strings.Join(parts, "") + "}\n"
}

// included sometimes moves a text to another file.
func (g generator) included(text string) string {
	if g.IntN(8) != 0 {
		return text
	}
	name := fmt.Sprintf("part%d", len(g.files))
	suffix := g.pick(".conf", ".conf", ".x")
	g.files[name+suffix] = text
	return "include " + g.pick(name+suffix, name+".*", "${_PWD}/"+name+suffix, `"`+name+suffix+`"`, name+".{conf,x}") + "\n"
}

func (g generator) command() string {
	return g.pick(`/usr/bin/true`, `"/usr/bin/true -a 'b c'"`, `"/usr/bin/true \"b c\" d"`, `"/usr/bin/true a\\.b"`, `/usr/bin/true a b`,
		`"/usr/bin/true http://a/b;c=d"`, `"/usr/bin/true {{.A}} #1"`, `"/usr/bin/true a | b"`, `'/usr/bin/true "" \x41'`,
		`/no/such/script`)
}

func (g generator) globals() string {
	return g.maybe(2, g.block("global_defs", g.line("router_id", "lb1", "Mo\xeb"), g.line("script_user", "root"),
		g.maybe(3, g.block("notification_email", "ops@example.com\n"))))
}

func (g generator) script(name string) string {
	return g.block("vrrp_script "+name, "script "+g.command()+"\n", g.line("interval", "2", "5", "0.5"), g.line("weight", "-20", "2", "0"),
		g.line("fall", "2", "3"), g.line("rise", "2", "0"))
}

func (g generator) instance(i int) string {
	vip := func(n int) string {
		return g.pick(fmt.Sprintf("10.0.%d.%d", i, n), fmt.Sprintf("10.0.%d.%d/24", i, n), fmt.Sprintf("10.1.%d.%d/24 dev eth1", i, n),
			fmt.Sprintf("@lb1 10.0.%d.%d label eth0:1", i, n), fmt.Sprintf("@^lb1 10.0.%d.%d", i, n), fmt.Sprintf("2001:db8:%d::%d/64",
				i, n),
			fmt.Sprintf("~SEQ(N, 2) 10.2.%d.%d${N}", i, n%10)) + "\n"
	}
	return g.included(g.block("vrrp_instance "+g.pick(fmt.Sprint("VI_", i), fmt.Sprint("VI_", i), "VI_0"),
		g.line("state", "MASTER", "BACKUP"), "interface "+g.pick("eth0", "eth0", "eth1")+"\n", fmt.Sprintf("virtual_router_id 5%d\n", i),
		g.line("priority", "100", "150", "$P"), g.maybe(3, g.block("authentication", "auth_type PASS\n", "auth_pass 1111\n")),
		g.maybe(4, g.block("unicast_peer", g.pick("10.0.0.7\n", "10.0.0.7\n", "10.0.0.7\n10.0.0.8\n", "10.0.0.7\n2001:db8::6\n",
			"2001:db8::6\n"))),
		g.block("virtual_ipaddress", vip(101), g.maybe(2, vip(102))), g.maybe(4, g.block("virtual_ipaddress_excluded", vip(103))),
		g.maybe(2, g.block("track_script", g.pick("a\n", "b\n", "a weight 5\n", "a\nb\n", "a\na weight 3\n", "a 5\n")))))
}

func (g generator) syncGroup() string {
	return g.maybe(4, g.block("vrrp_sync_group S", g.block("group", "VI_0\n", g.maybe(2, "VI_1\n")), g.maybe(3,
		"sync_group_tracking_weight\n"),
		g.maybe(3, g.block("track_script", g.pick("a\n", "b weight 7\n")))))
}

func (g generator) group() string {
	return g.block("virtual_server_group G", g.pick("10.0.0.110-112 80\n", "10.0.0.112/31 81\n", "10.0.0.110 80\n10.0.0.111 81\n"),
		g.maybe(3, "fwmark 7\n"), g.maybe(6, "2001:db8::110 80\n"))
}

func (g generator) virtualServer(i int) string {
	port, net := fmt.Sprint(80+i), g.pick("10.0.0.", "10.0.0.", "10.0.0.", "2001:db8::")
	head := g.pick(net+"100 "+port, net+"100 "+port, net+"100 "+port, net+"102 "+port, net+"101 80", fmt.Sprint("fwmark ", i+1), "group G")
	check, serverPort := g.check(), g.pick(port, port, "8080")
	var servers string
	for n := range 1 + g.IntN(3) {
		address := g.pick(net, net, net, net, net, net, "10.0.0.") + fmt.Sprint(11+n)
		servers += g.included(g.block("real_server "+address+" "+serverPort,
			g.line("weight", "0", "1", "5", "$W", "${_RANDOM 5 5}"), g.maybe(8, "@lb2 weight 0\n"), g.maybe(8, "$LIMITS\n"),
			g.maybe(10, "lvs_method "+g.pick("NAT", "DR", "TUN")+"\n"), check))
	}
	servers += g.maybe(16, "~LST(N, 21, 22) real_server "+net+"${N} "+serverPort+" { weight 2 }\n")
	return g.block("virtual_server "+head, g.line("delay_loop", "6", "10", "7.5"), g.line("lb_algo", "rr", "wrr", "sh", "wlc"),
		g.line("lb_kind", "DR", "DR", "NAT", "TUN", "TUN type gue port 6080"), g.maybe(10, "lvs_method NAT\n"),
		"protocol "+g.pick("TCP", "TCP", "tcp", "UDP")+"\n", g.maybe(3, "persistence_timeout "+g.pick("50", "0", "")+"\n"),
		g.maybe(6, "weight 4\n"), g.maybe(6, "retry 2\n"), g.maybe(6, "connect_timeout 4\n"), g.maybe(6, "nat_mask 255.255.255.0\n"),
		g.maybe(5, "sorry_server "+net+"99 "+port+"\n"), servers)
}

func (g generator) check() string {
	timers := g.line("connect_timeout", "3", "1.5") + g.line(g.pick("retry", "nb_get_retry"), "0", "3") + g.line("delay_before_retry",
		"1", "3")
	url := g.block("url", "path "+g.pick("/", "/health")+"\n", g.line("status_code", "200"))
	return g.pick("", g.block("TCP_CHECK", timers, g.line("connect_port", "80", "8081")), g.block("HTTP_GET", url, timers),
		g.block("SSL_GET", url, timers), g.block("SMTP_CHECK", timers), g.block("DNS_CHECK", timers),
		g.block("MISC_CHECK", "misc_path "+g.command()+"\n", g.line("retry", "2")))
}

// damage changes one line.
func (g generator) damage(lines []string) []string {
	i := g.IntN(len(lines) - 1)
	line := lines[i]
	first, rest, _ := strings.Cut(line, " ")
	switch g.IntN(6) {
	case 0:
		return slices.Delete(lines, i, i+1)
	case 1:
		return slices.Insert(lines, g.IntN(len(lines)), line)
	case 2:
		return slices.Insert(lines, i, g.pick("}", "{", "frobnicate {", "frobnicate 1", "tcp_check {\n}", "weight ${_ENV W}", "weight ${X}",
			"// remark", "# "+strings.Repeat("long ", 210), "# remark \\"))
	case 3:
		return slices.Replace(lines, i, i+2, line+" "+lines[i+1])
	}
	lines[i] = g.pick("#"+line, "\u00a0"+line, strings.ToLower(line), line+";", line+" // remark", line+` \`, line+`"`, first,
		first+"x "+rest,
		first+" x"+rest, first+"="+rest, first+` "`+rest+`"`, strings.TrimSuffix(line, "{"), "@lb2 "+line, line+`\#1`)
	return lines
}
