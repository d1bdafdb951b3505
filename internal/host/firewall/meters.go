package firewall

import (
	"context"
	"slices"
)

// meter is the kind of a condition on the rate of packets.
type meter uint8

const (
	noMeter meter = iota
	matchesBelow
	matchesAbove
)

// LimitOfNew returns a rule that limits the rate of new connections, that certainly counts a packet in the state new, and that drops it
// above that rate, at least for some clients; nil if there is none. A rule that also counts established connections limits packets on
// purpose.
func LimitOfNew(chains []Chain, p Packet) (*Chain, *Rule) {
	ofPackets := make(map[*Rule]bool)
	for _, m := range metersOf(chains, p, "established") {
		ofPackets[m.rule()] = true
	}
	for _, m := range metersOf(chains, p, "new") {
		if !ofPackets[m.rule()] && m.restricts(chains, &p) {
			return m.chain, m.rule()
		}
	}
	return nil, nil
}

// position is a rule on the path of a packet.
type position struct {
	chain  *Chain
	index  int
	caller *position // the jump or goto to the chain; nil in a base chain
}

func (at *position) rule() *Rule { return &at.chain.Rules[at.index] }

// metered is a rule with a meter, and the state in which a packet reaches it.
type metered struct {
	position
	state string
}

// tracer returns accept, drop, or undecided if a packet returns from a chain.
type tracer func(*Chain) action

// restricts reports whether the meter decides between passing and dropping a packet: for a client without exceptions, or for one that
// every doubtful rule favours. A limit on logs does not, nor one whose excess a later rule accepts.
func (m *metered) restricts(chains []Chain, p *Packet) bool {
	p.State = m.state
	ordinary := func(c *Chain) action { return (&meterSearch{chains: chains, packet: p}).follow(c, nil, 0, 0) }
	favoured := func(c *Chain) action { return evaluate(chains, c, p, 0) }
	r := m.rule()
	for _, trace := range []tracer{ordinary, favoured} {
		below, above := m.passes(trace, r.meter == matchesBelow), m.passes(trace, r.meter == matchesAbove)
		records := r.meter == matchesAbove && r.action == undecided && !r.logs // for another rule, which drops the client
		if below && (!above || records) {
			return true
		}
	}
	return false
}

// passes reports whether a packet passes the base chain if the rule matches, or if it does not.
func (at *position) passes(trace tracer, matches bool) bool {
	rest := *at.chain
	rest.Priority, rest.Rules = 0, rest.Rules[at.index+1:] // notrack can no longer affect the meter
	if r := at.rule(); matches {
		rest.Rules = slices.Concat([]Rule{{action: r.action, target: r.target}}, rest.Rules)
	}
	if verdict := trace(&rest); verdict != undecided {
		return verdict == accept
	}
	for at.caller != nil && at.caller.rule().action == move {
		at = at.caller
	}
	if at.caller == nil {
		return !at.chain.Drop
	}
	return at.caller.passes(trace, false)
}

// meterSearch follows the packet of a client for which no rule makes an exception. It also collects the meters in the chains to which only
// some clients jump.
type meterSearch struct {
	chains []Chain
	packet *Packet
	found  []metered
}

func metersOf(chains []Chain, p Packet, state string) []metered {
	p.State = state
	s, base := meterSearch{chains: chains, packet: &p}, baseChains(chains, &p)
	for i := range base {
		if s.follow(&base[i], nil, base[i].Priority, 0) == drop {
			break
		}
	}
	return s.found
}

// follow returns accept, drop, or undecided if the packet returns from a chain.
func (s *meterSearch) follow(c *Chain, caller *position, priority, depth int) action {
	p := s.packet
	for i := range c.Rules {
		p.rules++
		if p.rules > maxRules || depth == maxJumps {
			return accept
		}
		r, at := &c.Rules[i], position{c, i, caller}
		doubts, possible := r.doubtsAbout(p)
		if !possible || doubts > r.clientMatches {
			continue
		}
		if r.meter != noMeter {
			s.found = append(s.found, metered{at, p.State})
		}
		state := p.State
		verdict, final := s.apply(at, priority, depth)
		if doubts > 0 {
			p.State = state
		} else if final {
			return verdict
		}
	}
	return undecided
}

// apply applies the action of a rule that matches. final is false if the packet continues in the rule's chain.
func (s *meterSearch) apply(at position, priority, depth int) (verdict action, final bool) {
	switch r := at.rule(); r.action {
	case accept, drop:
		return r.action, true
	case leave:
		return undecided, true
	case notrack:
		if priority < untrackedBefore && s.packet.State == "new" {
			s.packet.State = "untracked"
		}
	case jump, move:
		if to := targetOf(s.chains, at.chain, r); to >= 0 {
			verdict = s.follow(&s.chains[to], new(at), priority, depth+1)
			return verdict, verdict != undecided || r.action == move
		}
	case undecided:
	}
	return undecided, false
}

// doubtsAbout returns the number of conditions that a packet may or may not meet. possible is false if it certainly fails one.
func (r *Rule) doubtsAbout(p *Packet) (doubts int, possible bool) {
	for _, m := range r.matches {
		switch m(p) {
		case no:
			return 0, false
		case maybe:
			doubts++
		case yes:
		}
	}
	return doubts, true
}

// matchesAtLowRate reports whether a packet certainly matches a rule with a meter, unless packets exceed its rate.
func (r *Rule) matchesAtLowRate(p *Packet) bool {
	doubts, _ := r.doubtsAbout(p)
	return r.meter == matchesBelow && doubts == 1
}

// QuoteMeters adds the text of nft's rules with meters, which its JSON lacks. After an error, they have none.
func (s *Ruleset) QuoteMeters(ctx context.Context) {
	for range s.nftMeters {
		_ = s.runFirst(ctx, s.quoteRules, "nft -a -t list ruleset")
		return
	}
}

func (s *Ruleset) nftMeters(yield func(*Chain, *Rule) bool) {
	for i := range s.Chains {
		c := &s.Chains[i]
		for j := range c.Rules {
			if r := &c.Rules[j]; c.Tool == "nft" && r.meter != noMeter && !yield(c, r) {
				return
			}
		}
	}
}
