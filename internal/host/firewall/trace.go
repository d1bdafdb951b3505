package firewall

import (
	"cmp"
	"net/netip"
	"slices"
)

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
	ForIPVS    bool           // a condition refers to IPVS, or to the original destination
	networks   []netip.Prefix // one of them must contain an address of the packet; nil if there is no such condition

	Number int    // its position in a chain of iptables, from 1; its handle in nftables
	Text   string // of a rule with a meter, as its tool prints it; see [Ruleset.QuoteMeters]
	meter  meter
	logs   bool
	// clientMatches counts the conditions that some clients meet and others do not: those on the source address, and meters.
	clientMatches int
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
type match func(*Packet) answer

// Packet is a packet to trace. Fields without a value can have any value.
type Packet struct {
	Link     string
	Protocol string // tcp, udp, icmp, ipv6-icmp, or a number
	From, To netip.Addr
	Port     uint16 // destination port
	State    string // of connection tracking, in lower case
	Flags    uint8  // of TCP
	rules    int    // number of rules evaluated

	Hooks      []string // in order; default: prerouting and input
	Out        string   // outgoing interface
	SourcePort uint16
	Mark       uint32
	Tunnelled  bool       // it was decapsulated
	VIP        netip.Addr // the destination before IPVS rewrote it

	// Results of a trace.
	doubts             int    // jumps on the current path that the packet may not take
	Diverted, Remarked *Chain // the first chain that certainly diverts it, or changes its mark
	DivertedBy         string
	Untracked          *Chain // the first chain that certainly exempts it from connection tracking
	TranslatedBy       *Rule  // the first rule that certainly rewrites its source
}

// Family returns ip or ip6.
func (p *Packet) Family() string {
	if p.To.Is6() || p.From.Is6() {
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

// DroppingChain returns the chain that drops a packet; nil if none does.
func DroppingChain(chains []Chain, p Packet) *Chain { return Trace(chains, &p) }

// Trace is like DroppingChain, and records the effects of other rules in p.
func Trace(chains []Chain, p *Packet) *Chain {
	base := baseChains(chains, p)
	for i := range base {
		c := &base[i]
		verdict := evaluate(chains, c, p, 0)
		if verdict == drop || (verdict == undecided && c.Drop) {
			return c
		}
	}
	return nil
}

// baseChains returns the chains on the hooks that a packet passes, in their order.
func baseChains(chains []Chain, p *Packet) []Chain {
	hooks := p.Hooks
	if hooks == nil {
		hooks = []string{"prerouting", "input"}
	}
	var base []Chain
	for i := range chains {
		if c := &chains[i]; slices.Contains(hooks, c.Hook) && (c.Family == "inet" || c.Family == p.Family()) {
			base = append(base, *c)
		}
	}
	slices.SortStableFunc(base, func(a, b Chain) int {
		return cmp.Or(slices.Index(hooks, a.Hook)-slices.Index(hooks, b.Hook), cmp.Compare(a.Priority, b.Priority))
	})
	return base
}

// evaluate returns accept, drop, or undecided if no rule decides.
func evaluate(chains []Chain, c *Chain, p *Packet, depth int) action {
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
		case undecided:
		case accept:
			return accept
		case drop:
			if fits == yes {
				return drop
			}
		case leave:
			if fits == yes || r.matchesAtLowRate(p) {
				return undecided
			}
		case notrack:
			if c.Priority < untrackedBefore {
				p.State = "untracked"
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
func follow(chains []Chain, c *Chain, r *Rule, p *Packet, fits answer, depth int) (verdict action, final bool) {
	i := targetOf(chains, c, r)
	if i < 0 || depth == maxJumps {
		return undecided, false
	}
	to := chains[i]
	to.Priority = c.Priority
	p.doubts += int(yes - fits)
	verdict = evaluate(chains, &to, p, depth+1)
	p.doubts -= int(yes - fits)
	if verdict == accept || (verdict == drop && fits == yes) {
		return verdict, true
	}
	return undecided, r.action == move && fits == yes
}

// targetOf returns the index of the chain to which a rule of chain c jumps; -1 if there is none.
func targetOf(chains []Chain, c *Chain, r *Rule) int {
	return slices.IndexFunc(chains, func(x Chain) bool {
		sameTable := x.Table == c.Table && x.Family == c.Family && x.Tool == c.Tool
		return sameTable && x.Name == r.target
	})
}
