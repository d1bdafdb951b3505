package site

import (
	"slices"
)

// Header is a change of header fields.
type Header struct {
	Op          string // set, add, add_on_success or remove
	Name, Value string // the value has the placeholders of a distributor's file
}

// Rule is a route in the making: what becomes of requests that meet all conditions.
type Rule struct {
	When []Atom
	Not  []Atom // none of these may match
	// One of these. Answer is a status.
	Pool     string
	Redirect string
	Answer   int

	Status            int // of a redirect
	Body, ContentType string
	Request, Response []Header
	Keys              []Pair // further keys of the route
	From              []*Section
	By                *Statement // that chooses the pool, redirect or answer

	broken string // why no route can have these conditions
}

// Rules is a list of which the first match applies. The last rule matches everything.
type Rules []Rule

// only returns the rules for what meets a condition, too.
func (r Rules) only(a Atom) Rules {
	var out Rules
	for _, x := range r {
		if x, ok := x.with(a); ok {
			out = append(out, x)
		}
	}
	return out
}

// single contains properties that have a single value per request: two conditions on one must be combined.
var single = map[string]bool{"client": true, "server_name": true, "host": true, "path": true, "method": true}

// with adds a condition. It returns false if nothing can meet all of them.
func (r Rule) with(a Atom) (Rule, bool) {
	if slices.ContainsFunc(r.Not, func(n Atom) bool { return n.Key == a.Key && n.Name == a.Name && single[a.Key] && a.within(n) }) {
		return r, false
	}
	r.When = slices.Clone(r.When)
	for i, w := range r.When {
		if w.Key != a.Key || w.Name != a.Name {
			continue
		}
		merged, how := w.and(a)
		switch {
		case how == both:
			r.When[i] = merged
			return r, true
		case how == never && single[a.Key]:
			return r, false
		case single[a.Key]:
			r.broken = "a route cannot combine these conditions on the " + a.Key
			return r, true
		}
	}
	r.When = append(r.When, a)
	return r, true
}

// MaxRules limits how many routes a condition may lead to.
const MaxRules = 2000

// Choose returns the rules that apply then to requests that match e, and otherwise to the others.
func Choose(e Expr, then, otherwise Rules) Rules {
	out := otherwise
	for i := len(e) - 1; i >= 0; i-- {
		out = choose(e[i], then, out)
		if len(out) > MaxRules {
			return out[:MaxRules]
		}
	}
	return out
}

func choose(all []Literal, then, otherwise Rules) Rules {
	if len(all) == 0 {
		return then
	}
	inner := then
	if len(all) == 1 && all[0].Not { // only what meets the condition is left
		var rest Rules
		for _, r := range otherwise {
			if _, possible := r.with(all[0].Atom); possible {
				rest = append(rest, r)
			}
		}
		otherwise = rest
	}
	if n := len(then); len(all) == 1 && !all[0].Not && n > 0 && len(then[n-1].When)+len(then[n-1].Not) == 0 { // after the opposite condition, no request is left
		if i := slices.IndexFunc(otherwise, func(r Rule) bool {
			return len(r.When) == 0 && len(r.Not) == 1 && r.broken == "" && r.Not[0].Key == all[0].Key && r.Not[0].Name == all[0].Name && slices.Equal(r.Not[0].Values, all[0].Values)
		}); i >= 0 {
			otherwise = slices.Clone(otherwise[:i+1])
			otherwise[i].Not = nil
		}
	}
	for _, l := range all {
		if l.Not && !opposite(&l) {
			inner = inner.without(l.Atom)
		} else {
			inner = inner.only(l.Atom)
		}
	}
	return append(slices.Clone(inner), otherwise...)
}

// without returns the rules for what does not meet a condition.
func (r Rules) without(a Atom) Rules {
	var out Rules
	for _, x := range r {
		excluded := false
		for _, w := range x.When {
			if w.Key == a.Key && w.Name == a.Name && single[a.Key] {
				excluded = excluded || w.within(a)
			}
		}
		if excluded {
			continue
		}
		x.Not = append(slices.Clip(x.Not), a)
		out = append(out, x)
	}
	return out
}

// within reports whether all requests that match a condition are known to match another one, too.
func (a Atom) within(b Atom) bool {
	merged, how := a.and(b)
	return how == both && slices.Equal(merged.Values, a.Values)
}

// opposite replaces a negated condition by an equivalent one, if possible.
func opposite(l *Literal) bool {
	if !l.Not || len(l.Values) != 1 {
		return false
	}
	switch l.Values[0].Match {
	case Present:
		l.Atom.Values = []Value{{Match: Absent}}
	case Absent:
		l.Atom.Values = []Value{{Match: Present}}
	default:
		return false
	}
	l.Not = false
	return true
}
