package proxymodel

import "slices"

// withoutDeadValues removes those paths and names of a restriction that can never match, because a distributor rejects a file that has
// them. They have no effect in the old proxy either. ok is false if the rule is left without any.
func (r Rule) withoutDeadValues(earlier Rules, index *ruleIndex) (_ Rule, ok bool) {
	ofClients := func(a Atom) bool { return a.Key == KeyClient || a.Key == KeyCertificate }
	byClient := slices.ContainsFunc(slices.Concat(r.When, r.Not, slices.Concat(r.Unless...)), ofClients)
	if !r.restricts() && r.RateLimit == nil && !byClient {
		return r, true
	}
	for i, a := range r.When {
		if a.Key != KeyPath && a.Key != KeyHost && a.Key != KeyServerName {
			continue
		}
		live := slices.DeleteFunc(slices.Clone(a.Values), func(v Value) bool {
			term := r.withValues(i, v).literals()
			forwards := func(e Rule) bool { return e.Pool != "" && termImplies(term, e.literals()) }
			return len(a.Values) > 1 && slices.ContainsFunc(earlier.at(index.implied(term, true)), forwards)
		})
		if len(live) == 0 && len(a.Values) > 0 {
			return r, false
		}
		if len(live) < len(a.Values) {
			r = r.withValues(i, live...)
		}
	}
	return r, true
}

// withValues returns the rule with other values in one of its conditions.
func (r Rule) withValues(condition int, values ...Value) Rule {
	r.When = slices.Clone(r.When)
	r.When[condition].Values = values
	return r
}
