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

// restricts reports whether a rule's meter is there to stop packets, and not to limit logs or rejections.
func (r *Rule) restricts() bool {
	if r.meter == matchesBelow {
		return r.action == accept || r.action == leave
	}
	return r.meter == matchesAbove && (r.action != undecided || !r.logs)
}

// LimitOfNew returns a rule that limits the rate of new connections, and that certainly counts a packet in the state new, at least for
// some clients; nil if there is none. A rule that also counts established connections limits packets on purpose.
func LimitOfNew(chains []Chain, p Packet) (*Chain, *Rule) {
	asNew, asEstablished := metersOf(chains, p, "new"), metersOf(chains, p, "established")
	for _, m := range asNew {
		if !slices.ContainsFunc(asEstablished, func(other metered) bool { return other.rule == m.rule }) {
			return m.chain, m.rule
		}
	}
	return nil, nil
}

type metered struct {
	chain *Chain
	rule  *Rule
}

// meterSearch follows the packet of a client for which no rule makes an exception.
type meterSearch struct {
	chains []Chain
	packet Packet
	found  []metered
}

func metersOf(chains []Chain, p Packet, state string) []metered {
	p.State = state
	s, base := meterSearch{chains: chains, packet: p}, baseChains(chains, &p)
	for i := range base {
		if s.follow(&base[i], base[i].Priority, 0) == drop {
			break
		}
	}
	return s.found
}

// follow returns accept, drop, or undecided if the packet returns from a chain.
func (s *meterSearch) follow(c *Chain, priority, depth int) action {
	p := &s.packet
	for i := range c.Rules {
		p.rules++
		if p.rules > maxRules || depth == maxJumps {
			return accept
		}
		r := &c.Rules[i]
		doubts, possible := r.doubtsAbout(p)
		if possible && doubts <= r.clientMatches && r.restricts() {
			s.found = append(s.found, metered{c, r})
		}
		if !possible || doubts > 0 {
			continue
		}
		if verdict, final := s.apply(c, r, priority, depth); final {
			return verdict
		}
	}
	return undecided
}

// apply applies the action of a rule that matches. final is false if the packet continues in c.
func (s *meterSearch) apply(c *Chain, r *Rule, priority, depth int) (verdict action, final bool) {
	switch r.action {
	case accept, drop:
		return r.action, true
	case leave:
		return undecided, true
	case notrack:
		if priority < untrackedBefore && s.packet.State == "new" {
			s.packet.State = "untracked"
		}
	case jump, move:
		if to := targetOf(s.chains, c, r); to >= 0 {
			verdict = s.follow(&s.chains[to], priority, depth+1)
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
			if r := &c.Rules[j]; c.Tool == "nft" && r.restricts() && !yield(c, r) {
				return
			}
		}
	}
}
