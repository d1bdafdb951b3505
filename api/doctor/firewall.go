package doctor

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// An incoming packet is traced through the rules of the firewall. Conditions that are unsupported, or unknown for the packet, count as if
// they let it pass. A finding therefore means that the packet is certainly dropped.

// Chain is a chain of rules, of iptables or nftables.
type Chain struct {
	Tool     string // manages the chain: iptables, ip6tables or nft
	Family   string // ip, ip6 or inet
	Table    string
	Name     string
	Hook     string // such as prerouting; "": the chain is only reached by jumps
	Priority int    // on the hook; chains with a low number run first
	Drop     bool   // the policy of the chain
	Rules    []Rule
}

// Rule is one rule.
type Rule struct {
	matches    []match
	action     action
	target     string         // of jumps
	diverts    string         // the target that sends the packet elsewhere, such as DNAT; "" for none
	mark       *markChange    // nil if the mark stays
	translates bool           // it rewrites the source address
	forIPVS    bool           // a condition refers to IPVS, or to the original destination
	networks   []netip.Prefix // one of them must contain an address of the packet; nil if there is no such condition
}

type action uint8

const (
	undecided action = iota
	accept
	drop
	leave // the chain
	jump  // to another chain, and return
	move  // to another chain (goto)
	notrack
)

// answer is the result of evaluating a condition for a packet.
type answer uint8

const (
	no answer = iota
	maybe
	yes
)

func is(b bool) answer {
	if b {
		return yes
	}
	return no
}

func (a answer) not(negated bool) answer {
	if negated {
		return yes - a
	}
	return a
}

// match is one condition of a rule.
type match func(*packet) answer

// packet is a packet to trace. Fields without a value can have any value.
type packet struct {
	link     string
	protocol string // tcp, udp, icmp, ipv6-icmp, or a number
	from, to netip.Addr
	port     uint16 // destination port
	state    string // of connection tracking, in lower case
	rules    int    // number of rules evaluated

	hooks      []string // in order; default: prerouting and input
	out        string   // outgoing interface
	sourcePort uint16
	mark       uint32
	tunnelled  bool       // it was decapsulated
	vip        netip.Addr // the destination before IPVS rewrote it

	// Results of a trace.
	doubts             int    // jumps on the current path that the packet may not take
	diverted, remarked *Chain // the first chain that certainly diverts it, or changes its mark
	divertedBy         string
	untracked          *Chain // the first chain that certainly exempts it from connection tracking
	translatedBy       *Rule  // the first rule that certainly rewrites its source
}

func (p *packet) family() string {
	if p.to.Is6() || p.from.Is6() {
		return "ip6"
	}
	return "ip"
}

// untrackedBefore is the priority of connection tracking (NF_IP_PRI_CONNTRACK): chains before it decide what is tracked.
const untrackedBefore = -200

// maxRules limits the rules evaluated per packet, because chains that jump to each other twice would take very long. Packets beyond the
// limit count as accepted.
const (
	maxJumps = 32
	maxRules = 1 << 18
)

// droppingChain returns the chain that drops a packet; nil if none does.
func droppingChain(chains []Chain, p packet) *Chain { return trace(chains, &p) }

// trace is like droppingChain, and records the effects of other rules in p.
func trace(chains []Chain, p *packet) *Chain {
	hooks := p.hooks
	if hooks == nil {
		hooks = []string{"prerouting", "input"}
	}
	var base []Chain
	for i := range chains {
		if c := &chains[i]; slices.Contains(hooks, c.Hook) && (c.Family == "inet" || c.Family == p.family()) {
			base = append(base, *c)
		}
	}
	slices.SortStableFunc(base, func(a, b Chain) int {
		return cmp.Or(slices.Index(hooks, a.Hook)-slices.Index(hooks, b.Hook), cmp.Compare(a.Priority, b.Priority))
	})
	for i := range base {
		c := &base[i]
		verdict := evaluate(chains, c, p, 0)
		if verdict == drop || verdict == undecided && c.Drop {
			return c
		}
	}
	return nil
}

// evaluate returns accept, drop, or undecided if no rule decides.
func evaluate(chains []Chain, c *Chain, p *packet, depth int) action {
	for i := range c.Rules {
		r := &c.Rules[i]
		if p.rules++; p.rules > maxRules {
			return accept
		}
		fits := yes
		for _, m := range r.matches {
			fits = min(fits, m(p))
		}
		if fits == no {
			continue
		}
		if fits == yes && p.doubts == 0 {
			p.observe(c, r)
		}
		switch r.action {
		case accept:
			return accept
		case drop:
			if fits == yes {
				return drop
			}
		case leave:
			if fits == yes {
				return undecided
			}
		case notrack:
			if c.Priority < untrackedBefore {
				p.state = "untracked"
			}
		case jump, move:
			if verdict, final := follow(chains, c, r, p, fits, depth); final {
				return verdict
			}
		}
	}
	return undecided
}

// follow evaluates the target of a jump from chain c. final is false if the packet continues in c.
func follow(chains []Chain, c *Chain, r *Rule, p *packet, fits answer, depth int) (verdict action, final bool) {
	i := slices.IndexFunc(chains, func(x Chain) bool {
		return x.Name == r.target && x.Table == c.Table && x.Family == c.Family && x.Tool == c.Tool
	})
	if i < 0 || depth == maxJumps {
		return undecided, false
	}
	to := chains[i]
	to.Priority = c.Priority
	p.doubts += int(yes - fits)
	verdict = evaluate(chains, &to, p, depth+1)
	p.doubts -= int(yes - fits)
	if verdict == accept || verdict == drop && fits == yes {
		return verdict, true
	}
	return undecided, r.action == move && fits == yes
}

// Conditions that iptables and nftables share.

func unknown(*packet) answer { return maybe }

func ofState(negated bool, states []string) match {
	return func(p *packet) answer { return is(slices.Contains(states, p.state)).not(negated) }
}

func ofProtocol(negated bool, names []string) match {
	numbers := map[string]string{"6": "tcp", "17": "udp", "132": "sctp", "0": "all", "ipencap": "4", "ipv4": "4", "ipv6": "41", "gre": "47",
		"1": icmp4, "58": icmp6, "icmpv6": icmp6}
	return func(p *packet) answer {
		return is(slices.ContainsFunc(names, func(n string) bool { n = cmp.Or(numbers[n], n); return n == p.protocol || n == "all" })).not(negated)
	}
}

func ofLink(negated bool, names []string) match {
	return func(p *packet) answer {
		if p.link == "" {
			if slices.Equal(names, []string{"lo"}) { // packets come from another host
				return no.not(negated)
			}
			return maybe
		}
		return is(slices.ContainsFunc(names, func(n string) bool {
			start, wild := strings.CutSuffix(strings.ReplaceAll(n, "*", "+"), "+")
			return n == p.link || wild && strings.HasPrefix(p.link, start)
		})).not(negated)
	}
}

func ofPort(negated bool, ranges [][2]uint16) match {
	return func(p *packet) answer {
		if p.protocol == icmp4 || p.protocol == icmp6 {
			return no
		}
		if p.port == 0 {
			return maybe
		}
		return is(slices.ContainsFunc(ranges, func(r [2]uint16) bool { return r[0] <= p.port && p.port <= r[1] })).not(negated)
	}
}

// ofAddr matches the destination or the source address.
func ofAddr(to, negated bool, list []netip.Prefix) match {
	return func(p *packet) answer {
		a := p.from
		if to {
			a = p.to
		}
		if !a.IsValid() {
			return maybe
		}
		return is(slices.ContainsFunc(list, func(n netip.Prefix) bool { return n.Contains(a) })).not(negated)
	}
}

// ofKind matches the type of the destination address: local or multicast.
func ofKind(negated bool, kinds []string) match {
	return func(p *packet) answer {
		if p.hooks != nil { // a forwarded packet may be for a VIP or for another host
			return maybe
		}
		kind := "local"
		if p.to.IsMulticast() {
			kind = "multicast"
		}
		return is(slices.Contains(kinds, kind)).not(negated)
	}
}
