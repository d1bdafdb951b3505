package firewall

import (
	"net/netip"
	"slices"
	"strings"
)

// Ruleset collects the chains of a firewall while they are being listed.
type Ruleset struct {
	Traced  []netip.Addr // sorted; unless it is nil, rules without an effect on packets with these addresses are omitted
	Chains  []Chain
	index   map[chainName]int
	foreign bool // another program has created tables with the names that iptables uses
	Size    int  // bytes of the listings
}

type chainName struct{ family, table, name string }

// Write counts the bytes of a listing.
func (s *Ruleset) Write(b []byte) (int, error) {
	s.Size += len(b)
	return len(b), nil
}

func (s *Ruleset) addChain(c Chain) {
	if s.index == nil {
		s.index = make(map[chainName]int)
	}
	s.index[chainName{c.Family, c.Table, c.Name}] = len(s.Chains)
	s.Chains = append(s.Chains, c)
}

// addRules appends rules to the last chain with a name.
func (s *Ruleset) addRules(name chainName, rules ...Rule) {
	if i, found := s.index[name]; found {
		s.Chains[i].Rules = append(s.Chains[i].Rules, slices.DeleteFunc(rules, s.irrelevant)...)
	}
}

// irrelevant reports whether a rule cannot affect a trace, like the entries of a block list. It never matches with certainty, and its
// action would require that.
func (s *Ruleset) irrelevant(r Rule) bool {
	needsCertainty := r.action == drop || r.action == leave || r.action == undecided
	if s.Traced == nil || r.networks == nil {
		return false
	}
	return needsCertainty && !slices.ContainsFunc(r.networks, func(p netip.Prefix) bool {
		i, _ := slices.BinarySearchFunc(s.Traced, p.Masked().Addr(), netip.Addr.Compare)
		return i < len(s.Traced) && p.Contains(s.Traced[i])
	})
}

// requireNetworks records a condition on the source or destination address, unless the rule has one.
func (r *Rule) requireNetworks(negated bool, values ...string) {
	if !negated && r.networks == nil {
		r.networks = prefixes(strings.Join(values, ","))
	}
}
