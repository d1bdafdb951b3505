package firewall

import (
	"bufio"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// priorities of the tables of iptables (include/uapi/linux/netfilter_ipv4.h).
var priorities = map[string]int{"raw": -300, "mangle": -150, "nat": -100, "filter": 0, "security": 50}

// ReadIPTables parses the output of iptables-save or ip6tables-save. tool is the program that changes these rules.
func (s *Ruleset) ReadIPTables(r io.Reader, tool, family string) error {
	table, lines, counts := "", bufio.NewScanner(r), make(map[chainName]int)
	for lines.Scan() {
		line := strings.TrimSpace(lines.Text())
		s.foreign = s.foreign || strings.Contains(line, "use 'nft' tool")
		words := split(line)
		switch {
		case strings.HasPrefix(line, "*"):
			table = line[1:]
		case strings.HasPrefix(line, ":") && len(words) > 1:
			c := Chain{Tool: tool, Family: family, Table: table, Name: words[0][1:], Priority: priorities[table], Drop: words[1] == "DROP"}
			if slices.Contains([]string{"PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"}, c.Name) {
				c.Hook = strings.ToLower(c.Name)
			}
			s.addChain(c)
		case len(words) > 2 && words[0] == "-A":
			name, rule := chainName{family, table, words[1]}, parseIPTablesRule(words[2:])
			counts[name]++
			rule.Number = counts[name]
			if rule.meter != noMeter {
				rule.Text = line
			}
			s.addRules(name, rule)
		}
	}
	return lines.Err()
}

var targets = map[string]action{"ACCEPT": accept, "DROP": drop, "REJECT": drop, "RETURN": leave, "NOTRACK": notrack}

// undecidedTargets are targets that neither accept nor drop a packet.
var undecidedTargets = []string{"LOG", "NFLOG", "ULOG", "MARK", "CONNMARK", "TRACE", "AUDIT", "CLASSIFY", "DSCP", "TCPMSS", "SET",
	"CHECKSUM", "SECMARK", "CONNSECMARK", "HL", "TTL", "TOS", "TEE", "IDLETIMER", "LED", "RATEEST", "SYNPROXY", "NFQUEUE", "DNAT",
	"SNAT", "MASQUERADE", "REDIRECT", "TPROXY", "NETMAP"}

func parseIPTablesRule(words []string) (r Rule) {
	not := false
	for i := 0; i < len(words); i++ {
		value := ""
		if i+1 < len(words) {
			value = words[i+1]
		}
		add := func(m match) {
			r.matches = append(r.matches, m)
			i++
		}
		switch words[i] {
		case "!":
			not = true
			continue
		case "-m": // the conditions of the module follow
			add(ofModule(value, words))
			i += r.readClientModule(value, words[min(i+1, len(words)):])
		case "--tcp-flags":
			add(ofFlags(not, iptablesFlags(value), iptablesFlags(words[min(i+2, len(words)-1)])))
		case "--comment":
			i++
		case "--invert", "--validmark": // of rpfilter
		case "-o":
			add(ofOutput(not, []string{value}))
		case "--sport", "--sports":
			add(ofSourcePort(not, ports(strings.Split(value, ","), ":")))
		case "-p":
			add(ofProtocol(not, []string{value}))
		case "-i":
			add(ofLink(not, []string{value}))
		case "-s", "-d":
			add(r.readAddress(words[i] == "-d", not, value))
		case "--ctstate", "--state":
			add(ofState(not, strings.Split(strings.ToLower(value), ",")))
		case "--dport", "--dports":
			add(ofPort(not, ports(strings.Split(value, ","), ":")))
		case "--icmp-type":
			add(ofICMPType(ICMP4, not, []string{value}))
		case "--icmpv6-type":
			add(ofICMPType(ICMP6, not, []string{value}))
		case "--dst-type":
			add(ofKind(not, strings.Split(strings.ToLower(value), ",")))
		case "-j", "-g":
			r.readIPTablesTarget(words[i], value, words[min(i+2, len(words)):])
			return r
		default:
			r.readOtherCondition(words[i], value, not)
		}
		not = false
	}
	return r
}

// readAddress returns the condition on the destination or the source address.
func (r *Rule) readAddress(to, not bool, list string) match {
	r.requireNetworks(not, list)
	if !to {
		r.clientMatches++
	}
	return ofAddr(to, not, prefixes(list))
}

func iptablesFlags(list string) (flags uint8) {
	for name := range strings.SplitSeq(strings.ToLower(list), ",") {
		flags |= tcpFlags[name]
	}
	return flags
}

// readClientModule reads the options of a meter or an ipset from the words after the module's name, and returns their number.
func (r *Rule) readClientModule(name string, words []string) int {
	end := slices.IndexFunc(words, func(w string) bool { return w == "-m" || w == "-j" || w == "-g" })
	if end < 0 {
		end = len(words)
	}
	has := func(option string) bool { return slices.Contains(words[:end], option) }
	switch name {
	case "limit":
		r.meter = matchesBelow
	case "hashlimit":
		r.meter = map[bool]meter{false: matchesBelow, true: matchesAbove}[has("--hashlimit-above")]
	case "recent": // other uses keep a list of blocked clients
		if has("--hitcount") || (has("--set") && end == len(words)) {
			r.meter = matchesAbove
		}
	case "set":
		if !has("src") {
			return end
		}
	default:
		return 0
	}
	r.clientMatches++
	return end
}

// readOtherCondition reads a word of a rule with the following one, which it does not consume.
func (r *Rule) readOtherCondition(word, value string, not bool) {
	m := unknown
	switch word {
	case "--ctorigdst", "--vaddr":
		m, r.ForIPVS = ofOriginalDest(not, prefixes(value)), true
	case "--ipvs":
		m, r.ForIPVS = ofIPVS(!not), true
	case "--vmethod":
		m, r.ForIPVS = ofIPVS((value == "MASQ") != not), true
	case "--vproto", "--vport", "--vdir", "--ctorigdstport": // assumed to fit the service
		m = ofIPVS(true)
	}
	if strings.HasPrefix(word, "-") {
		r.matches = append(r.matches, m)
	}
}

// ofModule returns the condition that a module adds by itself to the rule with these words.
func ofModule(name string, words []string) match {
	switch {
	case name == "rpfilter" && !slices.Contains(words, "--loose"):
		return ofReversePath(slices.Contains(words, "--invert"))
	case name == "ipvs":
		return ofIPVS(true)
	case slices.Contains([]string{"tcp", "udp", "icmp", "icmp6", "multiport", "conntrack", "state", "addrtype", "comment"}, name):
		return func(*Packet) answer { return yes }
	}
	return unknown
}

// readIPTablesTarget reads the target after the flag -j or -g.
func (r *Rule) readIPTablesTarget(flag, name string, options []string) {
	r.readIPTablesEffect(name, options)
	r.logs = name == "LOG" || name == "NFLOG"
	known, ok := targets[name]
	switch {
	case ok:
		r.action = known
	case name == "CT" && slices.Contains(options, "--notrack"):
		r.action = notrack
	case name == "CT" || slices.Contains(undecidedTargets, name):
	case flag == "-g":
		r.action, r.target = move, name
	default:
		r.action, r.target = jump, name
	}
}

// split splits a line into words; double quotes group words.
func split(line string) (words []string) {
	var b strings.Builder
	quoted, has := false, false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\' && quoted && i+1 < len(line):
			i++
			b.WriteByte(line[i])
		case c == '"':
			quoted, has = !quoted, true
		case c == ' ' && !quoted:
			if has {
				words = append(words, b.String())
			}
			b.Reset()
			has = false
		default:
			b.WriteByte(c)
			has = true
		}
	}
	if has {
		words = append(words, b.String())
	}
	return words
}

// prefixes parses networks, separated by commas.
func prefixes(list string) (out []netip.Prefix) {
	for s := range strings.SplitSeq(list, ",") {
		if p, err := netip.ParsePrefix(s); err == nil {
			out = append(out, p)
		} else if a, err := netip.ParseAddr(s); err == nil {
			out = append(out, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	return out
}

// ports parses ports and ranges.
func ports(list []string, dash string) (out [][2]uint16) {
	for _, s := range list {
		first, last, isRange := strings.Cut(s, dash)
		if !isRange {
			last = first
		}
		a, errA := strconv.ParseUint(first, 10, 16)
		b, errB := strconv.ParseUint(last, 10, 16)
		if errA == nil && errB == nil {
			out = append(out, [2]uint16{uint16(a), uint16(b)})
		}
	}
	return out
}
