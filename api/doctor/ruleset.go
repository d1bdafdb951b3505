package doctor

import (
	"net/netip"
	"slices"
	"strings"
)

// ruleset collects the chains of a firewall while they are being listed.
type ruleset struct {
	traced  []netip.Addr // sorted; unless it is nil, rules without an effect on packets with these addresses are omitted
	chains  []Chain
	index   map[chainName]int
	foreign bool // another program has created tables with the names that iptables uses
	size    int  // bytes of the listings
}

type chainName struct{ family, table, name string }

// Write counts the bytes of a listing.
func (s *ruleset) Write(b []byte) (int, error) {
	s.size += len(b)
	return len(b), nil
}

func (s *ruleset) addChain(c Chain) {
	if s.index == nil {
		s.index = make(map[chainName]int)
	}
	s.index[chainName{c.Family, c.Table, c.Name}] = len(s.chains)
	s.chains = append(s.chains, c)
}

// addRules appends rules to the last chain with a name.
func (s *ruleset) addRules(name chainName, rules ...Rule) {
	if i, found := s.index[name]; found {
		s.chains[i].Rules = append(s.chains[i].Rules, slices.DeleteFunc(rules, s.irrelevant)...)
	}
}

// irrelevant reports whether a rule cannot affect a trace, like the entries of a block list. It never matches with certainty, and its
// action would require that.
func (s *ruleset) irrelevant(r Rule) bool {
	needsCertainty := r.action == drop || r.action == leave || r.action == undecided
	return s.traced != nil && needsCertainty && r.networks != nil && !slices.ContainsFunc(r.networks, func(p netip.Prefix) bool {
		i, _ := slices.BinarySearchFunc(s.traced, p.Masked().Addr(), netip.Addr.Compare)
		return i < len(s.traced) && p.Contains(s.traced[i])
	})
}

// requireNetworks records a condition on the source or destination address, unless the rule has one.
func (r *Rule) requireNetworks(negated bool, values ...string) {
	if !negated && r.networks == nil {
		r.networks = prefixes(strings.Join(values, ","))
	}
}
